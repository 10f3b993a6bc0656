package action

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"

	"waggle/broker/segment"
)

// The bytes that SQS puts before a value in the digest of attributes.
const (
	transportText   = 1
	transportBinary = 2
)

// digestOf returns the MD5 that SDKs compare. It is a checksum, and protects nothing.
func digestOf(data []byte) string {
	sum := md5.Sum(data)
	return hex.EncodeToString(sum[:])
}

// digestOfAttributes takes attributes that are sorted by name. It returns nothing if there are none.
func digestOfAttributes(attributes []segment.Attribute) string {
	if len(attributes) == 0 {
		return ""
	}

	var encoded []byte
	for _, attribute := range attributes {
		transport := byte(transportText)
		if baseType(attribute.Type) == typeBinary {
			transport = transportBinary
		}

		encoded = appendSized(encoded, []byte(attribute.Name))
		encoded = appendSized(encoded, []byte(attribute.Type))
		encoded = append(encoded, transport)
		encoded = appendSized(encoded, attribute.Value)
	}
	return digestOf(encoded)
}

func appendSized(dst, value []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(value)))
	return append(dst, value...)
}
