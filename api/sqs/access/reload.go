package access

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"go.uber.org/zap"

	"waggle/broker"
	"waggle/internal/lib/chans"
	"waggle/internal/lib/textfile"
)

// pollInterval is the time between two reads of the keys file.
const pollInterval = time.Second

// fileState is the outcome of one read of the keys file.
type fileState struct {
	text string
	// failure says why the file could not be read. It is text so that states can be compared.
	failure string
}

// readState reads a file of at most 1 MiB.
func readState(path string) fileState {
	// A pipe would block, or be empty at the second read.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return fileState{failure: fmt.Sprintf("%s is not a regular file; name the YAML file with the keys", path)}
	}

	text, err := textfile.ReadFile(path)
	if err != nil {
		return fileState{failure: err.Error()}
	}
	return fileState{text: string(text)}
}

func (s fileState) keys() (keySet, error) {
	if s.failure != "" {
		return nil, errors.New(s.failure)
	}
	return parseKeys(s.text)
}

// CheckFile returns the first mistake in a keys file, with its line. The error never contains a secret.
func CheckFile(path string) error {
	_, err := readState(path).keys()
	return err
}

// Run reloads the keys file when it changes, and returns nil when ctx ends. While the file is invalid or cannot be
// read, the last valid keys stay in use. Only one Run may be active.
func (a *Authenticator) Run(ctx context.Context) error {
	if a.config.KeysFile == "" {
		<-ctx.Done()
		return nil
	}

	for range chans.Ticks(ctx.Done(), pollInterval) {
		a.poll()
	}
	return nil
}

// poll reads the keys file, and applies or reports each new state once, when it is read for the second time.
func (a *Authenticator) poll() {
	previous := a.latest
	a.latest = readState(a.config.KeysFile)
	if a.latest != previous || a.latest == a.settled {
		return
	}
	a.settled = a.latest

	keys, err := a.settled.keys()
	if err != nil {
		a.config.Logger.Error("cannot reload the SQS access keys; the previous keys stay in use",
			zap.String("code", "WG0948"), zap.String("file", a.config.KeysFile), zap.Error(err))
		return
	}
	a.useKeys(keys)
}

func (a *Authenticator) useKeys(keys keySet) {
	inOtherTenants := 0
	for _, k := range keys {
		if k.tenant != broker.DefaultTenant {
			inOtherTenants++
		}
	}
	a.config.Verifier.SetSQSTenants(inOtherTenants > 0)
	a.keys.Store(&keys)

	file := zap.String("file", a.config.KeysFile)
	a.config.Logger.Info("SQS access keys loaded", file, zap.Int("keys", len(keys)))
	if inOtherTenants > 0 && !a.config.TenantClaim {
		a.config.Logger.Warn("SQS access keys use tenants that tokens cannot select",
			zap.String("code", "WG0949"), file, zap.Int("keys", inOtherTenants))
	}
}
