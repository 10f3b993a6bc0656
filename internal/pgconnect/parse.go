// Package pgconnect turns connection strings into pgx configurations. Every connection to PostgreSQL is configured here.
package pgconnect

import "github.com/jackc/pgx/v5"

// Parse reads a URL or a keyword/value string, and the files it refers to.
func Parse(url string) (*pgx.ConnConfig, error) { return pgx.ParseConfig(url) }
