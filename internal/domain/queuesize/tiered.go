package queuesize

// TieredNote completes Usage with the part that is in the object store. It is empty if there is none.
func TieredNote(bytes int64) string {
	if bytes == 0 {
		return ""
	}
	return ", " + Format(bytes) + " tiered"
}
