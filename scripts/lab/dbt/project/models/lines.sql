with orders as (select * from {{ source('app', 'orders') }})
select *, total / qty as unit, to_char(changed, 'YYYY-"Q"Q') as quarter from orders
