package cli

import (
	"os"
	"strings"
	"sync"

	"waggle/internal/lib/textfile"
)

// maxSecretBytes bounds a URL or password file that is read again.
const maxSecretBytes = 1 << 20

// databaseFiles is a pg.URLSource that re-reads the database settings given through _FILE variables.
type databaseFiles struct {
	paths map[string]string // by flag name

	mu      sync.Mutex
	current Database
}

// URLs implements pg.URLSource.
func (f *databaseFiles) URLs() (url, directURL string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	reread(f.paths["database-url"], &f.current.DatabaseURL)
	reread(f.paths["direct-url"], &f.current.DirectURL)
	reread(f.paths["pg-password"], &f.current.PGPassword)
	return f.current.url(), f.current.DirectURL
}

// reread keeps the value if the file is missing or empty, as during its replacement, or is a pipe, which can be read only once.
func reread(path string, value *string) {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() > maxSecretBytes {
		return
	}
	content, err := textfile.ReadFile(path)
	if text := strings.TrimSpace(string(content)); err == nil && text != "" {
		*value = text
	}
}
