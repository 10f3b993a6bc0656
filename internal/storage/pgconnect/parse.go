// Package pgconnect opens connections to PostgreSQL: it parses connection strings with libpq's keywords, and runs pools
// that share a connection limit.
package pgconnect

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"waggle/internal/storage/namespace"
)

// Parse reads a URL or a keyword/value string, and the password, service and certificate files it refers to.
// Call it for every new connection, so that rotated credentials take effect.
func Parse(url string) (*pgx.ConnConfig, error) {
	config, err := parsePool(url)
	if err != nil {
		return nil, err
	}
	return config.ConnConfig, nil
}

func parsePool(url string) (*pgxpool.Config, error) {
	pool, _, err := parseWithSchema(url)
	return pool, err
}

// parseWithSchema keeps the schema's keyword from the server, because a pooler would refuse it.
func parseWithSchema(url string) (*pgxpool.Config, namespace.Name, error) {
	pool, err := parseQuietly(url)
	if err != nil {
		return nil, namespace.Name{}, err
	}
	findPassword(&pool.ConnConfig.Config, url)
	pool.ConnConfig.OnNotice = failUnreplicatedCommit
	o := options{config: &pool.ConnConfig.Config}
	o.applyTCP()
	o.applyTLSVersions()
	o.applyHostAddresses()
	o.applyLoadBalancing()
	o.checkUnsupported()
	if name := o.take("fallback_application_name"); name != "" && o.config.RuntimeParams["application_name"] == "" {
		o.config.RuntimeParams["application_name"] = name
	}

	schema, err := namespace.Parse(o.take(namespace.Keyword))
	if err != nil {
		o.refuse(namespace.Keyword, err.Error())
	}
	return pool, schema, errors.Join(o.errs...)
}

// options consumes the libpq keywords that pgx does not know and would send to the server as settings.
type options struct {
	config *pgconn.Config
	errs   []error
}

func (o *options) take(keyword string) string {
	value := o.config.RuntimeParams[keyword]
	delete(o.config.RuntimeParams, keyword)
	return value
}

// refuse never quotes the value, which may be a secret.
func (o *options) refuse(keyword, cause string) {
	o.errs = append(o.errs, fmt.Errorf("connection option %s: %s", keyword, cause))
}

func (o *options) choice(keyword string, allowed ...string) string {
	value := o.take(keyword)
	if value != "" && !slices.Contains(allowed, value) {
		o.refuse(keyword, "must be one of "+strings.Join(allowed, ", "))
	}
	return value
}

func (o *options) number(keyword string, unset int) int {
	value := strings.TrimSpace(o.take(keyword))
	if value == "" {
		return unset
	}
	n, err := strconv.ParseUint(value, 10, 31)
	if err != nil {
		o.refuse(keyword, "must be an integer from 0 to 2147483647")
	}
	return int(n)
}

// unsupported lists the features that waggle lacks, with the values that do not ask for them.
var unsupported = []struct {
	keywords, harmless []string
	cause              string
}{
	{[]string{"gssencmode"}, []string{"disable", "prefer"}, "GSSAPI encryption is not supported; set disable or prefer, and use sslmode=verify-full"},
	{[]string{"sslcrl", "sslcrldir"}, nil, "certificate revocation lists are not supported; remove the option to connect without that check"},
	{[]string{"requirepeer"}, nil, "checking the server's system user is not supported; remove the option and restrict the socket directory"},
	{[]string{"requiressl"}, []string{"0"}, "this form is obsolete; use sslmode=require"},
	{[]string{"replication"}, []string{"0", "false", "off", "no"}, "waggle needs a regular connection; remove the option"},
	{[]string{"scram_client_key", "scram_server_key"}, nil, "SCRAM key authentication is not supported; use a password or a client certificate"},
	{
		[]string{"oauth_issuer", "oauth_client_id", "oauth_client_secret", "oauth_scope"},
		nil, "OAuth is not supported; use a password or a client certificate",
	},
}

// ignored keywords neither protect a connection nor select a server.
var ignored = []string{"gsslib", "gssdelegation", "sslcompression", "sslkeylogfile"}

func (o *options) checkUnsupported() {
	for _, feature := range unsupported {
		for _, keyword := range feature.keywords {
			if value := o.take(keyword); value != "" && !slices.Contains(feature.harmless, value) {
				o.refuse(keyword, feature.cause)
			}
		}
	}
	for _, keyword := range ignored {
		o.take(keyword)
	}
}
