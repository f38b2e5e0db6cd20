"""Uses asyncpg as applications do: binary formats, prepared statements, a cursor, a transaction."""
import asyncio

import asyncpg


async def main():
    connection = await asyncpg.connect()
    row = await connection.fetchrow(
        "SELECT id, amount, placed, paid, note FROM orders WHERE id = $1", 10
    )
    print("row:", tuple(row))
    statement = await connection.prepare("SELECT customer FROM orders WHERE id = $1")
    print("prepared:", [await statement.fetchval(id) for id in range(1, 6)])
    async with connection.transaction():
        total = 0
        async for record in connection.cursor("SELECT id FROM orders ORDER BY id", prefetch=100):
            total += record["id"]
        print("sum by a cursor:", total)
    transaction = connection.transaction()
    await transaction.start()
    print("updated:", await connection.execute("UPDATE orders SET note = 'changed' WHERE id = 1"))
    await transaction.rollback()
    print("after the rollback:", await connection.fetchval("SELECT note FROM orders WHERE id = 1"))
    await connection.executemany(
        "INSERT INTO customers VALUES ($1, $2)", [(31, "Barbara"), (32, "Donald")]
    )
    print("deleted:", await connection.execute("DELETE FROM customers WHERE id > 30"))
    try:
        await connection.fetch("SELECT missing FROM orders")
    except asyncpg.exceptions.UndefinedColumnError as error:
        print("error:", error.sqlstate)
    await connection.close()


asyncio.run(main())
