-- State.Command: sets each sequence two margins past its highest ID, unless it is one margin past it already. Operators get the
-- last line, and may repeat it while brokers write.
select setval(name, id + {jump}) from (values {values}) s (name, id) where nextval(name) <= id + {margin};
