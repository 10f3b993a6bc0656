// Package segment encodes a batch of messages as one blob and decodes it. It does no I/O.
//
// A segment is stored as a format number, a record count, a 16-byte hash per record (IDs) and a body. Format 1:
//
//	body   = encoding byte (0 plain, 1 zstd) · uvarint length of the plain records (zstd only) · records
//	       | encoding byte 2 (sealed) · uvarint n, cipher header · sealed records
//	record = flags byte · [message id, 16] · [trace id, 16] · [uvarint n, producer sub] ·
//	         [uvarint n, transaction id] · uvarint n, payload
//
// Format 2 also splits a compressible body of more than 32 KiB into independently compressed blocks of whole records,
// so that reading one record decompresses only its block:
//
//	body   = encoding byte 3 (blocks) · uvarint number of blocks ·
//	         for each block: uvarint records, uvarint length of the plain records, uvarint stored length ·
//	         the blocks, zstd, or plain where both lengths are the same
//
// A bracketed field is present when its flag is set. An unknown format, encoding or flag is a decoding error. Compressed
// data is one or more concatenated zstd frames.
//
// A sealed record has an encrypted payload. Its other fields are authenticated but stay in plaintext, because
// deduplication, acks and traces need them without a key. The input to the cipher is:
//
//	packed payload = encoding byte (0 plain, 1 zstd) · uvarint length of the payload (zstd only) · payload
//
// Package seal defines the cipher and its header. Payloads of 1 KiB or more are compressed individually, so a sealed body
// is often larger than an unencrypted one. A standalone sealed payload is:
//
//	encoding byte 2 · uvarint n, cipher header · encrypted packed payload
//
// Format 3 adds two record flags. One marks a removed record. With the other, the payload field begins with metadata, which is
// therefore compressed and encrypted with the payload. Records with neither flag are stored as in format 2.
//
//	payload field = uvarint n, metadata · payload
//	metadata      = any number of: tag byte · uvarint n, value
//	value         = tag 1: key | tag 2: uvarint n, header name · header value | tag 3: uvarint schema version
//
// A dead letter with metadata is a zero byte followed by that payload field, sealed or not.
//
// Five more tags keep what other protocols allow and HTTP does not. Together they are a message's wire object:
//
//	value  = tag 4: encoding byte (1 text, 2 base64, 3 null) | tag 5: key of any bytes, instead of tag 1
//	       | tag 6: the exact list of headers | tag 7: varint producer timestamp, in Unix milliseconds
//	       | tag 8: any number of SQS members
//	header = uvarint n, name · uvarint n+1, value; or 0 for a null value
//	member = inner tag byte · uvarint n, content; an unknown inner tag is skipped
//	         (1: uvarint n, attribute name · uvarint n, type · value | 2: trace header | 3: dead-letter source)
//
// Tags 5 to 8 fit format 3, whose readers skip them. Tag 4 says that the payload is not JSON, and needs format 4. That
// format adds one record flag, which repeats the presence of tag 4 outside the encryption: Reformat checks it without a
// key, and earlier builds refuse the record. Readers that need JSON convert such a payload with package payload.
//
// A dead letter with tag 4 has the bytes ff ff ff ff 7f after its zero byte, for the same two purposes. Timers and
// schedules store their messages as dead letters do, and also have those bytes if tag 5 selects their partition.
//
// Format 5 adds encoding byte 4: a reference to a body in an object store, as internal/storage/objectref defines
// it. Decoding a reference is an error. Other bodies are stored as in format 4.
package segment
