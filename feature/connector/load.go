package connector

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"

	"waggle/broker"
	"waggle/internal/lib/secreturl"
	"waggle/internal/lib/textfile"
	"waggle/internal/lib/yamlfile"
	"waggle/internal/storage/usertable"
)

// BuiltIn is the name under which waggle.outbox is listed.
const BuiltIn = "waggle"

var (
	validName  = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)
	validQueue = regexp.MustCompile(`^[^\x00-\x1f]{0,200}$`)
	userInfo   = regexp.MustCompile(`://[^/\s]*@`)
)

// Load reads a connectors file. If it can be read, every error is a *FileError, and they are sorted by line.
func Load(path string, getenv func(string) string, options ...Option) (*File, []error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, []error{err}
	}

	file, errs := parse(text, getenv, options...)
	if file != nil {
		yamlfile.InFile(path, file.Warnings)
	}
	return file, yamlfile.InFile(path, errs)
}

func parse(text []byte, getenv func(string) string, options ...Option) (*File, []error) {
	documents, err := yamlfile.Documents(text)
	if err != nil {
		return nil, []error{err}
	}

	f, d := &File{Fingerprint: fmt.Sprintf("%.8x", sha256.Sum256(text))}, newDecoder(getenv)
	for _, option := range options {
		option(d)
	}
	if len(documents) > 1 {
		d.failAt(documents[1].Line, "", "the file must hold one YAML document")
	}
	if len(documents) > 0 {
		d.decode("", documents[0], reflect.ValueOf(f).Elem())
	}

	d.decoded = true
	checkAll(d, "outboxes.", f.Outboxes, d.checkOutbox)
	d.checkDistinctTables(f.Outboxes)
	checkAll(d, "sources.", f.Sources, d.checkSource)
	checkAll(d, "destinations.", f.Destinations, d.checkDestination)
	d.checkTransforms(f)
	f.secrets, f.Digests = d.secrets, d.digests
	f.mask = secreturl.NewMask(d.urls...)
	d.errs = slices.DeleteFunc(d.errs, d.isIrrelevant)
	f.Warnings = yamlfile.FirstByLine(d.warnings, "warnings")
	return f, yamlfile.FirstByLine(d.errs, "errors")
}

// Mask returns an error's text without the file's secrets.
func (f *File) Mask(err error) string {
	text := err.Error()
	for _, secret := range f.secrets {
		if len(secret) >= 4 {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return fmt.Sprintf("%.2000s", f.mask.Text(userInfo.ReplaceAllString(text, "://***@")))
}

func checkAll[T any](d *decoder, section string, entries map[string]*T, check func(string, *T)) {
	for name, entry := range entries {
		d.require(validName.MatchString(name) && name != BuiltIn, section+name,
			"a name has up to 64 letters, digits, dots, dashes and underscores, and is not "+BuiltIn)
		check(section+name, entry)
	}
}

func (d *decoder) require(holds bool, path, rule string) {
	if !holds {
		d.fail(path, "%s", rule)
	}
}

func (d *decoder) checkCommon(path string, t Table, kind usertable.Kind) {
	if _, err := (Table{Name: t.Name}).As(kind); err != nil {
		d.fail(path+".table", "%v", err)
	}
	if _, err := (Table{ColumnMapping: t.ColumnMapping}).As(kind); err != nil {
		d.fail(path+".columnMapping", "%v", err)
	}
	d.checkColumnMapping(path+".columnMapping", t.ColumnMapping)
	d.checkDatabaseURL(path+".databaseUrl", t.DatabaseURL)
}

func (d *decoder) checkQueue(path, queue string) {
	d.require(validQueue.MatchString(queue), path, "a queue name has up to 200 characters and no control characters")
}

func (d *decoder) checkOutbox(path string, o *Outbox) {
	for i, route := range o.Routes {
		for j, queue := range route.Queues {
			item := fmt.Sprintf("%s.routes[%d].queues[%d]", path, i, j)
			d.require(queue != "", item, "a queue name must not be empty")
			d.checkQueue(item, queue)
		}
	}
	d.checkCommon(path, o.Table, usertable.Outbox)
	d.checkTenant(path, o.Tenant, false)
	d.checkCancelledOutboxKeys(path, o)
}

func (d *decoder) checkDistinctTables(outboxes map[string]*Outbox) {
	first := map[[2]string]string{}
	for _, name := range slices.Sorted(maps.Keys(outboxes)) {
		if d.unreadable["outboxes."+name] || d.incomplete["outboxes."+name+".table"] {
			continue
		}

		tableName := strings.TrimPrefix(cmp.Or(outboxes[name].Name, "outbox"), "public.")
		table := [2]string{string(outboxes[name].DatabaseURL), tableName}
		d.require(first[table] == "", "outboxes."+name,
			"has the same table as "+first[table]+"; use one outbox with several routes")
		first[table] = cmp.Or(first[table], name)
	}
}

func (d *decoder) checkCredentials(path string, c Connection, headerName string) {
	d.require(headerName == "" || httpguts.ValidHeaderFieldName(headerName), path+".auth.headerName",
		"is not a valid header name")
	if c.SASLMechanism == "OAUTHBEARER" { // see checkKafkaOAuth
		return
	}
	hasCredentials := c.SASLUsername != "" || c.SASLPassword != ""
	d.require(strings.HasPrefix(c.SecurityProtocol, "SASL") == hasCredentials, path+".securityProtocol",
		"SASL_SSL and SASL_PLAINTEXT need saslUsername and saslPassword, and the other protocols take neither")
}

func (d *decoder) checkSource(path string, s *Source) {
	d.checkCommon(path, s.Table, usertable.Inbox)
	d.checkQueue(path+".queue", s.Queue)
	d.checkSourcePeer(path, s)
	d.checkURL(path+".connectionUrl", string(s.ConnectionURL), "amqp")
	d.checkIntake(path, s)
	d.checkReceivedHeaders(path, s)
	d.checkTenant(path, s.Tenant, s.Consumption == "pull")
	d.require(s.DedupWindowDays <= 3650, path+".dedupWindowDays", "must be at most 3650")
	auth := cmp.Or(s.Auth, &SourceAuth{})
	d.checkCredentials(path, s.Connection, auth.HeaderName)
	d.checkSourceAuth(path+".auth", auth)
	d.checkStoredHeader(path+".idempotencyKeyHeader", s.IdempotencyKeyHeader, auth)
	d.checkStoredHeader(path+".eventTypeHeader", s.EventTypeHeader, auth)
	for i, name := range s.StoreHeaders {
		d.checkStoredHeader(fmt.Sprintf("%s.storeHeaders[%d]", path, i), name, auth)
	}
}

func (d *decoder) checkDestination(path string, c *Destination) {
	auth := cmp.Or(c.Auth, &DestinationAuth{})
	d.checkCredentials(path, c.Connection, auth.HeaderName)
	d.checkCommon(path, c.Table, usertable.Inbox)
	d.checkQueue(path+".queue", c.Queue)
	d.checkDestinationPeer(path, c)
	d.checkArchive(path, c)
	d.checkURL(path+".baseUrl", string(c.BaseURL), "http")
	d.checkURL(path+".auth.tokenUrl", auth.TokenURL, "http")
	d.checkURL(path+".url", string(c.URL), "amqp")
	d.checkSigningSecrets(path+".signingSecret", c)
	_, err := url.ParseRequestURI(c.Path)
	d.require(c.Path == "" || c.Path[0] == '/' && err == nil, path+".path", "must be a URL path that begins with /")
	d.checkHeaders(path, c)
	d.checkAuthHeader(path, c)
	d.checkRequestURL(path, c)
	d.checkTenant(path, c.Tenant, false)

	d.checkAddress(path, c)
	if _, err := broker.CompileFilter(c.Topics, ""); err != nil {
		d.fail(path+".topics", "%v", err)
	}
	if _, err := broker.CompileFilter(nil, c.Filter); err != nil {
		d.fail(path+".filter", "%v", err)
	}
}
