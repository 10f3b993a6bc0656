vacuum (index_cleanup on) waggle.cursor, waggle.segment, waggle.partition
