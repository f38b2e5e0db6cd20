sources:
  - { name: app, schema: public, tables: [{ name: customers }, { name: orders }] }
models:
  - name: lines
    description: Orders with the price of one item.
    columns:
      - { name: id, description: The order's number., data_tests: [unique, not_null] }
  - name: totals
    description: Sales by customer.
    columns:
      - { name: mean, description: The mean price of an item., data_tests: [not_null] }
