package objectstore

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"time"
)

// CheckFolder holds the probes of Check. One stays behind if its process is killed.
const CheckFolder = "checks/"

const (
	checkTimeout   = 20 * time.Second
	cleanupTimeout = time.Second

	probeOffset, probeLength = 5, 10
)

// Check uploads a small probe, reads a range of it, lists it and deletes it. It returns the first failure, with its
// remedy, and gives up after 20 seconds.
func Check(ctx context.Context, store Store) error {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	name := CheckFolder + rand.Text() // also the probe's contents
	if err := store.Put(ctx, name, []byte(name)); err != nil {
		return err
	}

	err := useProbe(ctx, store, name)
	if err != nil {
		cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanupTimeout)
		defer cancel()
		_ = store.Delete(cleanup, name) // the first failure is the one to report
	}
	return err
}

func useProbe(ctx context.Context, store Store, name string) error {
	if err := readProbe(ctx, store, name); err != nil {
		return fmt.Errorf("read a new object: %w", err)
	}

	isListed := false
	err := store.List(ctx, CheckFolder, func(info Info) error {
		isListed = isListed || info.Name == name
		return nil
	})
	if err != nil {
		return err
	}
	if !isListed {
		return errors.New("a new object is not listed; use a store with strongly consistent listings")
	}

	return store.Delete(ctx, name)
}

func readProbe(ctx context.Context, store Store, name string) error {
	stream, err := store.Get(ctx, name, probeOffset, probeLength)
	if errors.Is(err, ErrNotFound) {
		return fmt.Errorf("%w; use a store with read-after-write consistency", err)
	}
	if err != nil {
		return err
	}
	defer func() { _ = stream.Close() }()

	received, err := io.ReadAll(io.LimitReader(stream, probeLength+1))
	if err != nil {
		return err
	}
	if string(received) != name[probeOffset:probeOffset+probeLength] {
		return errors.New("it has other bytes than were uploaded; check that no proxy changes or caches responses")
	}
	return nil
}
