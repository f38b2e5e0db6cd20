"""Uses psqlodbc by pyodbc, as spreadsheets and BI tools use it: catalogue, parameters, changes."""
import os

import pyodbc

connection = pyodbc.connect(
    "Driver=PostgreSQL Unicode;Server={PGHOST};Port={PGPORT};Database={PGDATABASE};"
    "Uid={PGUSER};Pwd={PGPASSWORD};SSLmode={PGSSLMODE}".format(**os.environ)
)
cursor = connection.cursor()
print("tables:", sorted(table.table_name for table in cursor.tables(schema="public")))
for column in cursor.columns(table="orders"):
    print("column:", column.column_name, column.type_name, column.nullable)
print("primary key:", [key.column_name for key in cursor.primaryKeys("orders")])
cursor.execute("SELECT id, amount, placed, paid, note FROM orders WHERE id = ?", 10)
print("row:", tuple(cursor.fetchone()))
cursor.execute("SELECT id FROM orders ORDER BY id")
print("sum:", sum(row.id for row in cursor.fetchall()))
print("updated:", cursor.execute("UPDATE orders SET note = ? WHERE id < 3", "changed").rowcount)
connection.rollback()
print("after the rollback:", cursor.execute("SELECT note FROM orders WHERE id = 1").fetchval())
try:
    cursor.execute("SELECT missing FROM orders")
except pyodbc.Error as error:
    print("error:", error.args[0])
connection.rollback()
connection.close()
