package spool

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/bits"
	"strconv"
	"strings"
)

// checkpoint is an immutable set of message numbers: a bitmap whose leading full bytes are only counted.
type checkpoint struct {
	full   int
	bitmap []byte
}

func parseCheckpoint(text string) (c checkpoint, err error) {
	if text == "" {
		return c, nil
	}
	full, bitmap, _ := strings.Cut(text, ":")
	if c.full, err = strconv.Atoi(full); err == nil {
		c.bitmap, err = base64.StdEncoding.DecodeString(bitmap)
	}
	if err != nil || c.full < 0 || c.full > maxFileMessages || c.String() != text {
		return checkpoint{}, fmt.Errorf("checkpoint %.40q in the setting table is malformed", text)
	}
	return c, nil
}

func (c checkpoint) String() string {
	if c.full == 0 && len(c.bitmap) == 0 {
		return ""
	}
	return strconv.Itoa(c.full) + ":" + base64.StdEncoding.EncodeToString(c.bitmap)
}

func (c checkpoint) has(number int) bool {
	at := number/8 - c.full
	return at < 0 || at < len(c.bitmap) && c.bitmap[at]&(1<<(number%8)) != 0
}

func (c checkpoint) with(numbers []int) checkpoint {
	c.bitmap = bytes.Clone(c.bitmap)
	for _, number := range numbers {
		if at := number/8 - c.full; at >= 0 {
			c.bitmap = append(c.bitmap, make([]byte, max(at+1-len(c.bitmap), 0))...)
			c.bitmap[at] |= 1 << (number % 8)
		}
	}
	for len(c.bitmap) > 0 && c.bitmap[0] == 0xff {
		c.full, c.bitmap = c.full+1, c.bitmap[1:]
	}
	return c
}

func (c checkpoint) count() int {
	n := 8 * c.full
	for _, b := range c.bitmap {
		n += bits.OnesCount8(b)
	}
	return n
}
