-- UnknownNames: those of the names $1 that have no row. Locks nothing.
select n.name from unnest($1::text[]) as n (name) where (select true from waggle.object o where o.name = n.name) is null
