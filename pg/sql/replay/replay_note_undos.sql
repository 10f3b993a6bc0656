-- EnableUndos, first: records that queue $1 has jobs with undos, and locks its row unless it has had some.
update waggle.queue set undoes = true where id = $1 and not undoes
