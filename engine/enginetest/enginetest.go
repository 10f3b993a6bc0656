// Package enginetest gives tests a broker on a private PostgreSQL server. PostgreSQL 15 or later must be installed; it need not be running.
package enginetest

import (
	"context"
	"errors"
	"os"
	"testing"

	"go.uber.org/zap"

	"waggle/engine"
	"waggle/pg/local"
)

// Broker is an engine and its database.
type Broker struct {
	*engine.Engine
	// DatabaseURL can also hold the application's own tables.
	DatabaseURL string

	dir    string
	server *local.Server
}

// New starts a broker that is removed when the test ends.
func New(t testing.TB, configure ...func(*engine.Config)) *Broker {
	t.Helper()
	b, err := Start(t.Context(), configure...)
	if err != nil {
		t.Fatalf("start waggle: %v", err)
	}
	t.Cleanup(func() {
		if err := b.Stop(); err != nil {
			t.Errorf("stop waggle: %v", err)
		}
	})
	return b
}

// Start is New for TestMain and examples. The caller must call Stop.
func Start(ctx context.Context, configure ...func(*engine.Config)) (_ *Broker, err error) {
	b := &Broker{}
	if b.dir, err = os.MkdirTemp("", "waggle-enginetest-"); err != nil {
		return nil, err
	}
	if b.server, err = local.Start(ctx, local.Options{Dir: b.dir, NoSync: true, Logger: zap.NewNop()}); err != nil {
		return nil, errors.Join(err, b.Stop())
	}
	b.DatabaseURL = b.server.URL()
	config := engine.Config{DatabaseURL: b.DatabaseURL}
	for _, change := range configure {
		change(&config)
	}
	if b.Engine, err = engine.Open(ctx, config); err != nil {
		return nil, errors.Join(err, b.Stop())
	}
	return b, nil
}

// Stop closes the engine and deletes the database.
func (b *Broker) Stop() (err error) {
	if b.Engine != nil {
		err = b.Close(context.Background())
	}
	if b.server != nil {
		err = errors.Join(err, b.server.Stop(context.Background()))
	}
	return errors.Join(err, os.RemoveAll(b.dir))
}
