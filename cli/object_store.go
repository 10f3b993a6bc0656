package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"waggle/feature/connector"
	"waggle/feature/connector/s3"
	"waggle/internal/storage/objectstore"
	"waggle/internal/storage/objectstore/dirstore"
	"waggle/node"
)

// openObjectStore opens what --object-store names: a YAML file that describes a bucket, or a directory. It returns nil
// for an empty path. It makes no request, so every error is one of usage.
func openObjectStore(path string) (objectstore.Store, error) {
	store, _, err := loadObjectStore(path)
	return store, err
}

// loadObjectStore is openObjectStore, and also returns the file's settings without effect.
func loadObjectStore(path string) (store objectstore.Store, warnings []error, err error) {
	if path == "" {
		return nil, nil, nil
	}
	if strings.Contains(path, "://") { // not quoted, because a URL may hold credentials
		return nil, nil, objectStoreError("...", errors.New("must be a YAML file or a directory, not a URL; "+
			"put bucket, prefix and endpoint into a file, as docs/operate/object-storage.md shows"))
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		store, err := dirstore.Open(path)
		return store, nil, objectStoreError(path, err)
	}

	file, errs := connector.LoadObjectStore(path, os.Getenv)
	if len(errs) > 0 {
		return nil, nil, objectStoreError(path, errors.Join(errs...))
	}
	store, err = s3.OpenStore(&file.Destination)
	return store, file.Warnings, objectStoreError(path, err)
}

// objectStoreError adds the flag to an error that names no line of the file. err may be nil.
func objectStoreError(path string, err error) error {
	if _, located := errors.AsType[*connector.FileError](err); located || err == nil {
		return err
	}
	return &node.ConfigError{Flag: "object-store", Value: path, Cause: err.Error()}
}

// probeObjectStore tries each operation on the store, if there is one, and warns about its bucket's rules.
func probeObjectStore(ctx context.Context, path string, stderr io.Writer) error {
	store, warnings, err := loadObjectStore(path)
	if err != nil || store == nil {
		return err
	}

	for _, warning := range warnings {
		printf(stderr, "warning: %v\n", warning)
	}
	if err := objectstore.Check(ctx, store); err != nil {
		return objectStoreError(path, err)
	}

	report := func(level string, texts []string, remedy string) {
		for _, text := range texts {
			printf(stderr, "%s: --object-store: %s. %s\n", level, text, remedy)
		}
	}
	rules := objectstore.CheckRules(ctx, store)
	report("warning", rules.Unsafe, objectstore.UnsafeRemedy)
	report("warning", rules.VersionsKept, objectstore.VersionsRemedy)
	report("note", rules.Unknown, objectstore.UnknownRemedy)
	return nil
}

// prepareDevObjectStore creates the directory unless the path looks like a file's, and warns if the store fails. The
// brokers report that too, but their logs are in files.
func prepareDevObjectStore(ctx context.Context, path string, stderr io.Writer) error {
	_, err := os.Stat(path)
	isFile := slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(path)))
	if errors.Is(err, os.ErrNotExist) && !isFile && !strings.Contains(path, "://") {
		if err := os.MkdirAll(path, 0o700); err != nil {
			return fmt.Errorf("--object-store: %w", err)
		}
	}

	store, err := openObjectStore(path)
	if err != nil {
		return err
	}
	if err := objectstore.Check(ctx, store); err != nil {
		printf(stderr, "warning: --object-store: %v\n", err)
	}
	return nil
}
