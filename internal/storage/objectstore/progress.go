package objectstore

import "context"

type progressKey struct{}

// Progress is called whenever a store has sent some bytes of an upload.
type Progress func()

// Read reports progress. It lets the S3 client use a Progress as its hook.
func (p Progress) Read(sent []byte) (int, error) {
	p()
	return len(sent), nil
}

// WithProgress returns a context for Store.Put. A store need not report any progress.
func WithProgress(ctx context.Context, progress Progress) context.Context {
	return context.WithValue(ctx, progressKey{}, progress)
}

// ProgressOf returns the function that WithProgress has added, or nil.
func ProgressOf(ctx context.Context) Progress {
	progress, _ := ctx.Value(progressKey{}).(Progress)
	return progress
}
