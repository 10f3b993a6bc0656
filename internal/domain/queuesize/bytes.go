// Package queuesize has the rules for the size of a queue: how it is estimated and written, and what the queue's
// options do to bound it.
package queuesize

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
)

// MaxLimit is the highest value of the option maxBytes: 1 PiB, which every JSON library reads exactly.
const MaxLimit = 1 << 50

// The weights of Stored. A test in feature/sizelimit compares them with the size of the table.
const (
	// SegmentOverhead is the fixed part of a row, and its two index entries.
	SegmentOverhead = 150
	// MessageOverhead is the hash of a transaction ID.
	MessageOverhead = 16
	// SuspendedOverhead is the row of a suspended job without its payload, and its index entries.
	SuspendedOverhead = 550
	// PageFactor adds page headers, unused space in pages, and the index of large values.
	PageFactor = 1.08
)

// Stored estimates the bytes that retained messages take in PostgreSQL, from the compressed bodies of their segments.
func Stored(bodyBytes, segments, messages int64) int64 {
	return int64(PageFactor * float64(bodyBytes+SegmentOverhead*segments+MessageOverhead*messages))
}

// Weights returns the arguments of a statement that computes Stored: the three weights, and then the others.
func Weights(others ...any) []any {
	return append([]any{PageFactor, SegmentOverhead, MessageOverhead}, others...)
}

var sizePattern = regexp.MustCompile(`^([0-9]{1,20}(?:\.[0-9]{1,20})?) ?([A-Za-z]{0,3})$`)

var units = map[string]int64{
	"": 1, "b": 1,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "pb": 1e15,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "pib": 1 << 50,
}

// Parse reads a size such as 65536, 500MB or 1.5GiB, and rounds it down to whole bytes.
func Parse(text string) (int64, error) {
	match := sizePattern.FindStringSubmatch(text)
	if match == nil || units[strings.ToLower(match[2])] == 0 {
		return 0, fmt.Errorf("%.64q is not a size: write it like 65536, 500MB or 1GiB", text)
	}

	size, _ := new(big.Rat).SetString(match[1]) // the pattern admits only decimal numbers
	size.Mul(size, big.NewRat(units[strings.ToLower(match[2])], 1))
	if size.Cmp(big.NewRat(MaxLimit, 1)) > 0 {
		return 0, fmt.Errorf("%s is too large: the maximum is 1PiB", text)
	}

	bytes := new(big.Int).Quo(size.Num(), size.Denom()).Int64()
	if bytes == 0 && size.Sign() != 0 {
		return 0, fmt.Errorf("%s is less than one byte: write 0 for no limit", text)
	}
	return bytes, nil
}

var binaryUnits = []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}

// Exact writes a size in the largest unit that divides it, so that Parse returns the same number.
func Exact(bytes int64) string {
	unit := 0
	for bytes != 0 && bytes%1024 == 0 {
		bytes /= 1024
		unit++
	}
	return fmt.Sprintf("%d%s", bytes, binaryUnits[unit])
}

// Format rounds a size for people, as in "1.5 GiB".
func Format(bytes int64) string {
	size, unit := float64(bytes), 0
	for size >= 1024 {
		size /= 1024
		unit++
	}
	return strings.TrimSuffix(fmt.Sprintf("%.1f", size), ".0") + " " + binaryUnits[unit]
}

// Usage is Format with the limit, if there is one: "512 MiB of 1 GiB".
func Usage(bytes, limit int64) string {
	if limit == 0 {
		return Format(bytes)
	}
	return Format(bytes) + " of " + Format(limit)
}
