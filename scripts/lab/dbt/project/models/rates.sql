{{ config(materialized='table') }}
select id as customer, rate from {{ source('app', 'customers') }} join {{ ref('taxes') }} using (country)
