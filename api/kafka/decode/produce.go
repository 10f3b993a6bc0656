package decode

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactionalVersion is the first version of Produce with a transactional ID.
const transactionalVersion = 3

// readProduce knows the layout of versions 0 to 12.
func readProduce(request kmsg.Request, body []byte, charge Charge) error {
	scan := produceScan{reader: kbin.Reader{Src: body}, flexible: request.IsFlexible()}
	scan.request(request.GetVersion())
	if scan.elements > MaxElements {
		return ErrTooManyElements
	}
	if err := scan.reader.Complete(); err != nil {
		return err
	}

	if err := charge(scan.stringBytes + scan.elements*elementBytes); err != nil {
		return err
	}
	return request.ReadFrom(body)
}

// produceScan walks a Produce request without allocating. It stops at the first error, or beyond MaxElements.
type produceScan struct {
	reader      kbin.Reader
	flexible    bool
	elements    int
	stringBytes int
}

func (s *produceScan) request(version int16) {
	if version >= transactionalVersion {
		s.text()
	}
	s.reader.Int16() // acks
	s.reader.Int32() // timeout

	for topics := s.array(); topics > 0 && s.continues(); topics-- {
		s.text()
		for partitions := s.array(); partitions > 0 && s.continues(); partitions-- {
			s.reader.Int32()
			s.records()
			s.tags()
		}
		s.tags()
	}
	s.tags()
}

func (s *produceScan) continues() bool { return s.reader.Ok() && s.elements <= MaxElements }

func (s *produceScan) array() int {
	var length int
	if s.flexible {
		length = int(s.reader.CompactArrayLen())
	} else {
		length = int(s.reader.ArrayLen())
	}
	s.elements += max(length, 0)
	return length
}

func (s *produceScan) text() {
	var length int
	if s.flexible {
		length = int(s.reader.Uvarint()) - 1
	} else {
		length = int(s.reader.Int16())
	}
	s.stringBytes += len(s.reader.Span(max(length, 0)))
}

func (s *produceScan) records() {
	if s.flexible {
		s.reader.CompactNullableBytes()
	} else {
		s.reader.NullableBytes()
	}
}

func (s *produceScan) tags() {
	if !s.flexible {
		return
	}
	for count := s.reader.Uvarint(); count > 0 && s.continues(); count-- {
		s.elements += tagElements
		s.reader.Uvarint()
		s.reader.Span(int(s.reader.Uvarint()))
	}
}
