package codec

import (
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/process"
	"waggle/broker/internal/tail"
	"waggle/broker/seal"
)

// Config has the dependencies of a Codec. All are required unless their comment says otherwise.
type Config struct {
	// Logger receives warnings and errors.
	Logger *zap.Logger
	// Keys may be nil.
	Keys *seal.Keyring
	// Alarms limits repeated log lines.
	Alarms *catalog.Alarms
	// Segments caches decoded segments.
	Segments *tail.Cache
	// Metrics registers the package's metrics.
	Metrics process.Metrics
}

// Codec converts between stored bytes and records, with the broker's keys. It is safe for concurrent use.
type Codec struct {
	log    *zap.Logger
	keys   *seal.Keyring
	alarms *catalog.Alarms
	tail   *tail.Cache
}

// New returns a codec, and registers the metrics of the segment cache.
func New(config Config) *Codec {
	c := &Codec{
		log:    config.Logger,
		keys:   config.Keys,
		alarms: config.Alarms,
		tail:   config.Segments,
	}
	config.Metrics.Gauge("tail_cache_bytes", "Size of the segment cache in bytes.", func() int {
		bytes, _, _, _ := c.tail.Stats()
		return bytes
	})
	config.Metrics.Gauge("tail_cache_segments", "Decoded segments in the segment cache.", func() int {
		_, segments, _, _ := c.tail.Stats()
		return segments
	})
	config.Metrics.Total("tail_cache_hits_total", "Claimed segments found in the segment cache.", func() float64 {
		_, _, hits, _ := c.tail.Stats()
		return float64(hits)
	})
	config.Metrics.Total("tail_cache_misses_total", "Claimed segments not found in the segment cache.", func() float64 {
		_, _, _, misses := c.tail.Stats()
		return float64(misses)
	})
	return c
}
