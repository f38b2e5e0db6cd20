"""Uses psycopg 3 as applications do: binary results, prepared statements, a cursor, COPY."""
import psycopg

with psycopg.connect("") as connection:
    row = connection.execute(
        "SELECT id, amount, placed, paid, note FROM orders WHERE id = %s", (10,)
    ).fetchone()
    print("row:", row)
    with connection.cursor(binary=True) as cursor:
        cursor.execute("SELECT id, amount, placed, paid, note FROM orders WHERE id = %s", (10,))
        print("the same in binary:", cursor.fetchone() == row)
    total = 0
    for id in range(1, 11):  # Prepared from the sixth execution on.
        total += connection.execute("SELECT customer FROM orders WHERE id = %s", (id,)).fetchone()[0]
    print("sum of ten executions:", total)
    with connection.cursor("portal") as cursor:
        cursor.itersize = 100
        cursor.execute("SELECT id FROM orders ORDER BY id")
        print("sum by a cursor:", sum(row[0] for row in cursor))
    with connection.cursor() as cursor:
        with cursor.copy("COPY (SELECT id, note FROM orders WHERE id < 3 ORDER BY id) TO STDOUT") as copy:
            print("copied:", list(copy.rows()))

    try:
        with connection.transaction():
            connection.execute("UPDATE orders SET note = 'changed' WHERE id = %s", (1,))
            raise psycopg.Rollback
    except psycopg.Rollback:
        pass
    print("after the rollback:", connection.execute("SELECT note FROM orders WHERE id = 1").fetchone()[0])

    with connection.cursor() as cursor:
        cursor.executemany("INSERT INTO customers VALUES (%s, %s)", [(11, "Barbara"), (12, "Donald")])
        cursor.execute("DELETE FROM customers WHERE id > 10 RETURNING id")
        print("deleted:", sorted(id for (id,) in cursor.fetchall()))
    try:
        connection.execute("SELECT missing FROM orders")
    except psycopg.errors.UndefinedColumn as error:
        print("error:", error.sqlstate)
    connection.rollback()
