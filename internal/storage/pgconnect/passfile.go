package pgconnect

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/jackc/pgpassfile"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/lib/textfile"
)

// findPassword reads the password file again if pgx found no password: pgx takes a byte order mark for part of the first host name.
func findPassword(config *pgconn.Config, url string) {
	if config.Password != "" || strings.Contains(url, "passfile") {
		return
	}
	home, _ := os.UserHomeDir()
	text, err := textfile.ReadFile(cmp.Or(os.Getenv("PGPASSFILE"), filepath.Join(home, ".pgpass")))
	if err != nil {
		return // the file is optional
	}
	host := config.Host
	if network, _ := pgconn.NetworkAddress(host, config.Port); network == "unix" {
		host = "localhost"
	}
	if file, err := pgpassfile.ParsePassfile(bytes.NewReader(text)); err == nil {
		config.Password = file.FindPassword(host, strconv.Itoa(int(config.Port)), config.Database, config.User)
	}
}
