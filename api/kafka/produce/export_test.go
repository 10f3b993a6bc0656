package produce

// EncodeValue returns a batch of one record. The external tests set it, because kafkatest imports this package.
var EncodeValue func(value string) []byte
