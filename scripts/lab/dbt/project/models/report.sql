select name, round(mean, 2) as mean, rate
from {{ ref('totals') }} join {{ ref('rates') }} using (customer)
