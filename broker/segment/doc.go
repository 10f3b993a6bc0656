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
package segment
