{{ config(materialized='table', indexes=[{'columns': ['customer'], 'unique': true}]) }}
select customer, initcap(name) as name, avg(unit) as mean, sum(total) as total
from {{ ref('lines') }} join {{ source('app', 'customers') }} c on c.id = customer
group by 1, 2
