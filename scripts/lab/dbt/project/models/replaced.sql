{{ config(materialized='incremental', unique_key='id', on_schema_change='sync_all_columns') }}
select id, unit, round(unit, 2) as rounded, quarter, changed
  {% if var('round') > 1 %}, qty {% endif %}
from {{ ref('lines') }} where unit >= 0.10
{% if is_incremental() %} and changed > (select max(changed) from {{ this }}) {% endif %}
