"""Uses psycopg2 as applications do: parameters, a transaction, a server-side cursor, COPY."""
import io

import psycopg2

connection = psycopg2.connect("")
with connection, connection.cursor() as cursor:
    cursor.execute("SELECT id, amount, placed, paid, note FROM orders WHERE id = %s", (10,))
    print("row:", cursor.fetchone())
    print("columns:", ", ".join(column.name for column in cursor.description))

with connection, connection.cursor("portal") as cursor:
    cursor.itersize = 100
    cursor.execute("SELECT id FROM orders ORDER BY id")
    print("sum by a cursor:", sum(row[0] for row in cursor))

with connection.cursor() as cursor:
    cursor.execute("UPDATE orders SET note = 'changed' WHERE id IN %s", ((1, 2),))
    print("updated:", cursor.rowcount)
    connection.rollback()
    cursor.execute("SELECT note FROM orders WHERE id = 1")
    print("after the rollback:", cursor.fetchone()[0])
    connection.commit()

with connection.cursor() as cursor:
    rows = io.StringIO()
    cursor.copy_expert("COPY (SELECT id, note FROM orders WHERE id >= 9 AND id <= 10 ORDER BY id) TO STDOUT", rows)
    print("copied:", repr(rows.getvalue()))
    connection.commit()
    try:
        cursor.execute("SELECT missing FROM orders")
    except psycopg2.errors.UndefinedColumn as error:
        print("error:", error.pgcode)
    connection.rollback()
connection.close()
