package connector

import (
	"cmp"
	"math"
	"time"

	"golang.org/x/time/rate"
)

const (
	// DefaultBodyBytes is the limit of a request to an HTTP source without maxBodyBytes.
	DefaultBodyBytes = 1 << 20
	// maxBodyBytes covers the largest request that GitHub sends.
	maxBodyBytes = 25 << 20
)

// RateLimit bounds the authenticated requests that one broker takes for a source.
type RateLimit struct {
	// RequestsPerMinute is the average rate.
	RequestsPerMinute float64 `yaml:"requestsPerMinute" need:"*"`
	// Burst is the number of requests that may arrive at once. The default is those of one minute, and at least 1.
	Burst int `yaml:"burst"`

	limiter *rate.Limiter
}

// Take uses up one request and returns 0, or else returns how long the sender should wait. A nil limit allows all.
func (l *RateLimit) Take(now time.Time) time.Duration {
	if l == nil || l.limiter.AllowN(now, 1) {
		return 0
	}

	minutes := (1 - l.limiter.TokensAt(now)) / l.RequestsPerMinute
	return max(time.Duration(minutes*float64(time.Minute)), time.Millisecond)
}

// BodyLimit returns the size limit of a request's body, both as sent and as decompressed.
func (s *Source) BodyLimit() int64 { return int64(cmp.Or(s.MaxBodyBytes, DefaultBodyBytes)) }

// checkIntake checks and prepares the keys that decide what a source takes in.
func (d *decoder) checkIntake(path string, s *Source) {
	d.require(s.MaxBodyBytes <= maxBodyBytes, path+".maxBodyBytes", "must be at most 25MiB")
	d.require(s.SplitPath == nil || s.Payloads != "any", path+".splitPath",
		"needs JSON, so it cannot be combined with payloads: any")
	d.checkHeaderFilter(path+".filter", s.Filter)

	if l := s.RateLimit; l != nil {
		burst := cmp.Or(l.Burst, int(math.Ceil(l.RequestsPerMinute)))
		l.limiter = rate.NewLimiter(rate.Limit(l.RequestsPerMinute/60), burst)
	}
}
