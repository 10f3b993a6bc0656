-- For tiering, which waits for it: finds the segments that name an object.
create index concurrently if not exists segment_object on waggle.segment (object_id) where object_id is not null
