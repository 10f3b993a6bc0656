package ephemeral

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"waggle/feature/ephemeral/store"
)

// Options configure a queue. MaxBytes and MaxLength apply to its partitions on each broker.
type Options struct {
	MaxBytes     int64  `json:"maxBytes"`
	MaxLength    int64  `json:"maxLength"`
	Policy       string `json:"policy"`
	TTLSeconds   uint32 `json:"ttlSeconds"`
	LeaseSeconds uint32 `json:"leaseSeconds"`
	RetryLimit   uint32 `json:"retryLimit"`
	// WindowBuffer makes a long poll wait until Count messages are available or the oldest is Millis old.
	WindowBuffer struct {
		Millis uint32 `json:"ms"`
		Count  uint32 `json:"count"`
	} `json:"windowBuffer"`
}

var defaultOptions = Options{MaxBytes: 16 << 20, MaxLength: 10_000, Policy: "reject", LeaseSeconds: 30, RetryLimit: 5}

// ParseOptions reads a JSON object, which may be absent. Missing options get their defaults.
func ParseOptions(text []byte) (Options, error) {
	o, err := decodeOptions(text)
	if err != nil {
		return o, err
	}
	return o, o.check()
}

// ParseQueenOptions is like ParseOptions, but 0 selects the default of maxBytes, maxLength and leaseSeconds.
func ParseQueenOptions(text []byte) (Options, error) {
	o, err := decodeOptions(text)
	if err != nil {
		return o, err
	}

	o.MaxBytes = cmp.Or(o.MaxBytes, defaultOptions.MaxBytes)
	o.MaxLength = cmp.Or(o.MaxLength, defaultOptions.MaxLength)
	o.LeaseSeconds = cmp.Or(o.LeaseSeconds, defaultOptions.LeaseSeconds)
	return o, o.check()
}

func decodeOptions(text []byte) (Options, error) {
	o, decoder := defaultOptions, json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&o); err != nil && len(text) > 0 {
		return o, fmt.Errorf("options takes policy, and maxBytes, maxLength, ttlSeconds, leaseSeconds, retryLimit and windowBuffer{ms,count} as integers of 0 or more: %.200s", err)
	}
	return o, nil
}

func (o Options) check() error {
	switch {
	case o.Policy != "reject" && o.Policy != "dropOldest":
		return errors.New("policy must be reject or dropOldest")
	case o.MaxBytes < 1 || o.MaxLength < 1 || o.LeaseSeconds < 1:
		return errors.New("maxBytes, maxLength and leaseSeconds must be at least 1")
	}
	return nil
}

// Declare stores a queue's options. They apply after Reload.
func (s *Service) Declare(ctx context.Context, name Name, options Options) error {
	others := 0
	s.mu.Lock()
	for other := range s.declared {
		if other.Tenant == name.Tenant && other != name {
			others++
		}
	}
	s.mu.Unlock()
	if others >= maxQueues {
		return quotaError("ephemeral queues", maxQueues)
	}
	text, _ := json.Marshal(options) // only strings and numbers
	return store.Save(ctx, s.env.DB, store.Declaration{Tenant: name.Tenant, Queue: name.Queue, Options: string(text)})
}

// Undeclare removes a queue's stored options and reports whether it had any.
func (s *Service) Undeclare(ctx context.Context, name Name) (bool, error) {
	return store.Delete(ctx, s.env.DB, name.Tenant, name.Queue)
}

// Reload replaces the cached declarations.
func (s *Service) Reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	s.loading.Lock()
	defer s.loading.Unlock()
	rows, err := store.Load(ctx, s.env.DB)
	if err != nil {
		return err
	}
	declared := map[Name]Options{}
	for _, row := range rows {
		options := defaultOptions
		_ = json.Unmarshal([]byte(row.Options), &options) // options that this release cannot read keep their defaults
		declared[Name{row.Tenant, row.Queue}] = options
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.declared = declared
	return nil
}
