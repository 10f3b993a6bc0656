-- EnableCancels: locks the row of group $1. The new generation makes every broker load the flag before its next write.
update waggle.consumer_group set cancels = true, generation = generation + 1 where id = $1 and not cancels
