package main

import (
	"encoding/base64"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// payloadSize is that of every stored payload: they are text, so that JSON does not make them longer.
	payloadSize = 256
	stampSize   = 20
	// numberText is how much of a payload tells it from all others.
	numberText = 12
)

// stamp is what a payload begins with.
type stamp struct {
	number int64
	key    int
	// published is when the call began that publishes the message.
	published time.Time
}

// stampText is how long a stamp is as text.
var stampText = base64.RawStdEncoding.EncodedLen(stampSize)

// filler is text of which each payload is a piece of its own: who compresses must not gain from repetition.
var filler = func() []byte {
	random := rand.New(rand.NewPCG(1, 1))
	text := make([]byte, 1<<20)
	for i := range text {
		text[i] = "abcdefghijklmnop"[random.IntN(16)]
	}
	return text
}()

func newPayload(random *rand.Rand, s stamp) []byte {
	at := random.IntN(len(filler) - payloadSize)
	payload := slices.Clone(filler[at : at+payloadSize])
	var raw [stampSize]byte
	binary.BigEndian.PutUint64(raw[:], uint64(s.number))
	binary.BigEndian.PutUint32(raw[8:], uint32(s.key))
	binary.BigEndian.PutUint64(raw[12:], uint64(s.published.UnixNano()))
	base64.RawStdEncoding.Encode(payload, raw[:])
	return payload
}

func readStamp(payload []byte) (s stamp, err error) {
	var raw [stampSize]byte
	if _, err := base64.RawStdEncoding.Decode(raw[:], payload[:min(stampText, len(payload))]); err != nil {
		return s, err
	}
	return stamp{
		number: int64(binary.BigEndian.Uint64(raw[:])), key: int(binary.BigEndian.Uint32(raw[8:])),
		published: time.Unix(0, int64(binary.BigEndian.Uint64(raw[12:]))),
	}, nil
}
