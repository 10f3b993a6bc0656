// Package codec decodes stored segments, and encodes and decodes dead letters, with the broker's encryption keys.
// Package segment defines the formats.
//
// A ciphertext is bound to its place: a segment to its queue and partition, and a dead letter to its [LetterPlace]. A
// message is therefore encrypted again when it becomes a dead letter.
//
// A missing key or damaged data never skips a message. The caller passes the error to [Codec.Report], fails the
// request, and leaves the message for a broker that can read it. The package has no locks and sends no statements.
package codec
