"""Uses SQLAlchemy as applications do: it connects, reflects the tables and maps classes to them."""
import os

from sqlalchemy import MetaData, create_engine, func, inspect, select
from sqlalchemy.ext.automap import automap_base
from sqlalchemy.orm import Session

engine = create_engine("postgresql://{PGUSER}@{PGHOST}:{PGPORT}/{PGDATABASE}".format(**os.environ))
inspector = inspect(engine)
print("tables:", sorted(inspector.get_table_names()))
print("views:", inspector.get_view_names())
for column in inspector.get_columns("orders"):
    print("column:", column["name"], column["type"], "null" if column["nullable"] else "not null")
print("primary key:", inspector.get_pk_constraint("orders")["constrained_columns"])
for key in inspector.get_foreign_keys("orders"):
    print("foreign key:", key["constrained_columns"], key["referred_table"], key["referred_columns"])
print("indexes:", [index["name"] for index in inspector.get_indexes("orders")])

metadata = MetaData()
metadata.reflect(engine)
Base = automap_base(metadata=metadata)
Base.prepare()
Customer, Order = Base.classes.customers, Base.classes.orders
with Session(engine) as session:
    order = session.get(Order, 10)
    print("order:", order.id, order.amount, order.placed, order.paid, order.note)
    print("customer of the order:", order.customers.name)
    statement = (
        select(Customer.name, func.count(Order.id))
        .join(Order, Order.customer == Customer.id)
        .group_by(Customer.name)
        .order_by(Customer.name)
    )
    print("orders by customer:", [tuple(row) for row in session.execute(statement)])
    session.add(Customer(id=21, name="Barbara"))
    session.flush()
    added = session.get(Customer, 21)
    added.name = "Barbara L."
    session.flush()
    print("added:", session.scalar(select(Customer.name).where(Customer.id == 21)))
    session.rollback()
    print("after the rollback:", session.get(Customer, 21))
