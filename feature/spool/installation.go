package spool

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/uuid"
)

// installationPath returns the file that holds the cluster ID, as text, of the installation at a database address.
// Brokers that share a directory may reach the database at different addresses, so each address has its own file.
func installationPath(dir, address string) string {
	digest := sha256.Sum256([]byte(address))
	return filepath.Join(dir, fmt.Sprintf("installation-%x", digest[:8]))
}

// Installation returns the cluster ID that RecordInstallation last stored in dir for a database address.
func Installation(dir, address string) (cluster uuid.UUID, known bool) {
	text, err := os.ReadFile(installationPath(dir, address))
	if err != nil {
		return uuid.Nil, false
	}

	cluster, err = uuid.Parse(strings.TrimSpace(string(text)))
	return cluster, err == nil
}

// RecordInstallation stores which installation was found at a database address. It writes nothing if that is unchanged.
func RecordInstallation(dir, address string, cluster uuid.UUID) error {
	recorded, known := Installation(dir, address)
	if known && recorded == cluster {
		return nil
	}

	// If the rest fails, no record is better than an outdated one.
	path := installationPath(dir, address)
	_ = os.Remove(path)

	draft, err := os.CreateTemp(dir, "draft-")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(draft, cluster)
	err = errors.Join(err, draft.Sync(), draft.Close())
	if err == nil {
		err = os.Rename(draft.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(draft.Name()))
	}
	return syncDirectory(dir)
}

// ForgetInstallation removes the record for a database address if it names the cluster.
func ForgetInstallation(dir, address string, cluster uuid.UUID) error {
	recorded, known := Installation(dir, address)
	if !known || recorded != cluster {
		return nil
	}

	if err := os.Remove(installationPath(dir, address)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return syncDirectory(dir)
}

// keysPath returns the empty file that exists while the installation at a database address uses API keys.
func keysPath(dir, address string) string { return installationPath(dir, address) + "-api-keys" }

// UsesKeys returns what RecordKeys last stored in dir for a database address. It returns true if it cannot tell.
func UsesKeys(dir, address string) bool {
	_, err := os.Stat(keysPath(dir, address))
	return !errors.Is(err, os.ErrNotExist)
}

// RecordKeys stores whether the installation at a database address uses API keys. It writes nothing if that is
// unchanged.
func RecordKeys(dir, address string, usesKeys bool) error {
	if UsesKeys(dir, address) == usesKeys {
		return nil
	}
	if !usesKeys {
		return os.Remove(keysPath(dir, address))
	}

	if err := os.WriteFile(keysPath(dir, address), nil, 0o600); err != nil {
		return err
	}
	return syncDirectory(dir)
}
