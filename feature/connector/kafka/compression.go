package kafka

import "github.com/twmb/franz-go/pkg/kgo"

// compression returns the option for a destination's codec. The default is snappy. The library sends a batch
// uncompressed if the server is too old for the codec.
func compression(name string) kgo.Opt {
	codec := kgo.SnappyCompression()
	switch name {
	case "none":
		codec = kgo.NoCompression()
	case "gzip":
		codec = kgo.GzipCompression()
	case "lz4":
		codec = kgo.Lz4Compression()
	case "zstd":
		codec = kgo.ZstdCompression()
	}
	return kgo.ProducerBatchCompression(codec, kgo.NoCompression())
}
