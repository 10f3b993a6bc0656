package segment

// MaxTimestamp returns the value of the column segment.max_timestamp for the records gathered, in the given format.
//
// That is their highest timestamp in Unix milliseconds. If a record has none, the time of the append counts too. That
// time is not known yet, so the result is then complemented, which makes it negative. Zero is stored as null, and is
// the result for formats without metadata.
func (b *Builder) MaxTimestamp(format int16) int64 {
	if format < WithMetadata {
		return 0
	}

	records := b.Segment()
	var highest int64
	usesAppendTime := false
	for i := range records.Len() {
		if records.Removed(i) {
			continue
		}

		metadata, _ := records.Content(i)
		timestamp, present := metadata.Timestamp()
		highest = max(highest, timestamp)
		usesAppendTime = usesAppendTime || !present
	}

	if usesAppendTime {
		return ^highest
	}
	return highest
}
