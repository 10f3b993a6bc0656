package pg

import "context"

// CheckWritable returns an error if a connection of the general pool cannot append messages. It changes no data.
func (d *DB) CheckWritable(ctx context.Context) error {
	_, err := d.pool.Exec(ctx, statement("check_writable"))
	return err
}

// CheckFlushWritable is CheckWritable for the flush pool.
func (d *DB) CheckFlushWritable(ctx context.Context) error {
	_, err := d.flushes.Exec(ctx, statement("check_writable"))
	return err
}
