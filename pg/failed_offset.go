package pg

// With partition delivery, cursor.retry counts the failures of one message, and cursor.isolated_offset names that
// message. Isolation uses the column for the message that it delivers alone, which is then the only one that can fail.
// Brokers up to 0.7.0 change the count without naming the message, so the count is valid only for the named one.

// SetFailedOffset names the message whose failures the cursor counts. It is sent with the commit.
func (a *AckTx) SetFailedOffset(offset int64) error {
	_, err := a.tx.Exec(a.ctx, statement("set_failed_offset"), a.Cursor.ID, offset)
	return err
}

// SetFailedOffset is AckTx.SetFailedOffset for the cursor at the index. It takes effect when the bundle commits.
func (t *BundleTx) SetFailedOffset(cursor int, offset int64) {
	t.batch.Queue(statement("set_failed_offset"), t.Cursors[cursor].ID, offset)
}
