package objectref

import "context"

// Uploader writes bodies to the object store before their commit.
type Uploader interface {
	// Ready reports whether an upload is worth trying. It never waits.
	Ready() bool
	// Upload reserves size bytes, and writes the bodies that encode then returns to one object of a queue. It calls
	// encode at most once, before it returns. A nil result means that the bodies belong in the database.
	//
	// version is that of the options which encode uses. Nothing is written unless the database still has it.
	Upload(ctx context.Context, queue, version, size int64, encode func() [][]byte) *Upload
}

// Upload is an object that the store has confirmed, and that no segment names yet.
type Upload struct {
	// ID and Name identify the object's row.
	ID   int64
	Name string
	// Stored has the reference to each body, or the body itself if that is no larger than a reference.
	Stored [][]byte
	// Finish must be called once no further reference will be committed. It never waits.
	Finish func()
}
