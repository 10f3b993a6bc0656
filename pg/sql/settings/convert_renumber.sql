-- ConfigureGroup: gives group $1 a new, positive ID. The new generation voids the isolation state of its cursors.
update waggle.consumer_group set id = default, generation = generation + 1 where id = $1 returning id
