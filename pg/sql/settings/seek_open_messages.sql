-- SeekGroup, under the lock of group $1: deletes its open messages in the partitions that seek_page.sql has just moved, which are
-- those after name $2, or from it if $3, up to name $4.
delete from waggle.open_message m
using waggle.partition p
where m.group_id = $1 and p.id = m.partition_id and p.name >= $2::text and (p.name <> $2::text or $3::boolean) and p.name <= $4::text
