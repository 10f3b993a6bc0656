package changefeed

// Pause acts as if the last read was too long ago.
func (f *Feed) Pause() { f.readAt = f.readAt.Add(-maxPause) }

// LeaveHistory acts as if the last read was before a restore.
func (f *Feed) LeaveHistory() { f.history-- }

// Wait acts as if the notices had been kept for long enough.
func (c *Cleaner) Wait() { c.horizonAt = c.horizonAt.Add(-keep) }
