-- The due rows from the bound on, by a walk of the index on sequence.
(select * from "rows" r where pending and coalesce(scheduled_at <= now(), true) and sequence >= "bound")
