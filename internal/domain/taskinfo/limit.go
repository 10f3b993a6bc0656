package taskinfo

import (
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The ranges of a Limit's fields.
const (
	// MaxConcurrency is the highest Concurrency.
	MaxConcurrency = 1_000_000
	// MinRate is a little less than one job a day.
	MinRate = 0.00001
	// MaxRate is the highest Rate.
	MaxRate = 1_000_000
)

// Limit bounds the jobs of one task in one queue. The zero value allows everything.
type Limit struct {
	// Concurrency is the most jobs that are leased at a time, or 0.
	Concurrency int `json:"concurrency,omitempty"`
	// Rate is the most deliveries per second, or 0.
	Rate float64 `json:"rate,omitempty"`
	// By names an argument. If it is set, the limit applies to each of its values.
	By string `json:"by,omitempty"`
}

// Check refuses an invalid limit, including the zero value. The error begins with the field.
func (l Limit) Check() error {
	rateIsValid := l.Rate == 0 || l.Rate >= MinRate && l.Rate <= MaxRate
	switch {
	case l.Concurrency < 0 || l.Concurrency > MaxConcurrency:
		return fmt.Errorf("concurrency must be from 1 to %d", MaxConcurrency)
	case !rateIsValid:
		return fmt.Errorf("rate must be from %.5f to %d jobs per second", MinRate, MaxRate)
	case l.Concurrency == 0 && l.Rate == 0:
		return errors.New("concurrency or rate must be set")
	case len(l.By) > MaxNameBytes || !utf8.ValidString(l.By) || strings.ContainsFunc(l.By, unicode.IsControl):
		return fmt.Errorf("by must name an argument in at most %d bytes, without control characters", MaxNameBytes)
	}
	return nil
}
