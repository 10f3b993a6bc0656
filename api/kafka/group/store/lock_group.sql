-- Update, after the group's turn: locks the row of group $2 of tenant $1, first in the lock order.
select from waggle.kafka_group where tenant = $1 and name = $2 for update
