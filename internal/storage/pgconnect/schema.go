package pgconnect

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgproto3"

	"waggle/internal/storage/namespace"
)

// schemaKey locates the namespace.Name in a connection's custom data.
const schemaKey = "schema"

// SchemaIn returns the schema that a connection string names; see namespace.Name.InURL.
func SchemaIn(url string) (namespace.Name, error) {
	if !strings.Contains(url, namespace.Keyword) {
		return namespace.Name{}, nil
	}

	_, name, err := parseWithSchema(url)
	return name, err
}

// Connect opens a connection for waggle's own statements, in the schema that the connection string of settings names.
// It changes settings. A connection for users' tables must not be opened with it.
func Connect(ctx context.Context, settings *pgx.ConnConfig) (*pgx.Conn, error) {
	name, err := SchemaIn(settings.ConnString())
	if err != nil {
		return nil, fmt.Errorf("parse database url: %w", err)
	}

	useSchema(settings, name)
	conn, err := pgx.ConnectConfig(ctx, settings)
	if err != nil {
		return nil, maskConnectError(err, settings.ConnString)
	}

	conn.PgConn().CustomData()[schemaKey] = name
	return conn, nil
}

// SchemaOf returns the schema of a connection that Connect has opened.
func SchemaOf(conn *pgx.Conn) namespace.Name {
	name, _ := conn.PgConn().CustomData()[schemaKey].(namespace.Name)
	return name
}

// useSchema makes connections rewrite their statements. It must be the last change to settings.
//
// The rewriting sits below pgx, so pools, transactions, batches and pipelines need no wrappers, and pgx's statement
// cache limits it to once per statement and connection. The default schema installs nothing.
func useSchema(settings *pgx.ConnConfig, name namespace.Name) {
	if name.IsDefault() {
		return
	}

	if application, set := settings.RuntimeParams["application_name"]; set {
		settings.RuntimeParams["application_name"] = name.Application(application)
	}

	build := settings.BuildFrontend
	settings.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		return build(r, &schemaWriter{socket: w, name: name})
	}

	switch settings.DefaultQueryExecMode {
	case pgx.QueryExecModeSimpleProtocol: // it would put values into the text
		settings.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
		settings.DescriptionCacheCapacity = max(settings.DescriptionCacheCapacity, descriptionCacheCapacity)
	case pgx.QueryExecModeExec:
		tracers := multitracer.New()
		if settings.Tracer != nil {
			tracers = multitracer.New(settings.Tracer)
		}
		tracers.BatchTracers = append(tracers.BatchTracers, batchRewriter{name})
		settings.Tracer = tracers
	default:
	}
}

// descriptionCacheCapacity is the pgx default.
const descriptionCacheCapacity = 512

// batchRewriter covers batches in pgx.QueryExecModeExec, which pgx writes to the socket without its frontend.
type batchRewriter struct{ name namespace.Name }

// TraceBatchStart implements pgx.BatchTracer.
func (b batchRewriter) TraceBatchStart(ctx context.Context, _ *pgx.Conn, data pgx.TraceBatchStartData) context.Context {
	for _, query := range data.Batch.QueuedQueries {
		query.SQL = b.name.SQL(query.SQL)
	}
	return ctx
}

// TraceBatchQuery implements pgx.BatchTracer.
func (batchRewriter) TraceBatchQuery(context.Context, *pgx.Conn, pgx.TraceBatchQueryData) {}

// TraceBatchEnd implements pgx.BatchTracer.
func (batchRewriter) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

// From "Message Formats" in the PostgreSQL manual. A message starts with its type and a length that includes itself.
const (
	msgQuery = 'Q'
	msgParse = 'P'
	// The startup message has no type. It starts with the highest byte of its length.
	msgStartup = 0

	lengthSize = 4
	headerSize = 1 + lengthSize
)

// errPartialMessage keeps a statement that cannot be rewritten from reaching the default schema.
var errPartialMessage = errors.New("rewrite schema name: incomplete protocol message")

// schemaWriter rewrites the text of Parse and Query messages. Parameters are in Bind messages, which pass unchanged.
type schemaWriter struct {
	socket io.Writer
	name   namespace.Name
}

// Write takes whole messages, which is what a pgx frontend flushes.
func (w *schemaWriter) Write(request []byte) (int, error) {
	rewritten, err := w.rewrite(request)
	if err != nil {
		return 0, err
	}

	n, err := w.socket.Write(rewritten)
	if err != nil {
		return min(n, len(request)), err // pgx takes zero to mean that nothing was sent
	}
	return len(request), nil
}

// rewrite returns request itself if it has no statement text, as when it runs prepared statements.
func (w *schemaWriter) rewrite(request []byte) ([]byte, error) {
	if len(request) == 0 || request[0] == msgStartup {
		return request, nil
	}

	var out []byte
	copied := 0
	for start := 0; start < len(request); {
		if len(request)-start < headerSize {
			return nil, errPartialMessage
		}
		length := int(binary.BigEndian.Uint32(request[start+1:]))
		if length < lengthSize || length >= len(request)-start {
			return nil, errPartialMessage
		}

		end := start + 1 + length
		if kind := request[start]; kind == msgQuery || kind == msgParse {
			out = append(out, request[copied:start]...)
			out = w.appendStatement(out, kind, request[start+headerSize:end])
			copied = end
		}
		start = end
	}

	if out == nil {
		return request, nil
	}
	return append(out, request[copied:]...), nil
}

// appendStatement appends a Parse or Query message with its text rewritten.
func (w *schemaWriter) appendStatement(out []byte, kind byte, body []byte) []byte {
	start := 0
	if kind == msgParse { // the statement's name comes first
		start = bytes.IndexByte(body, 0) + 1
	}
	end := start + max(bytes.IndexByte(body[start:], 0), 0)
	text := w.name.SQL(string(body[start:end]))

	out = append(out, kind)
	out = binary.BigEndian.AppendUint32(out, uint32(lengthSize+start+len(text)+len(body)-end))
	out = append(out, body[:start]...)
	out = append(out, text...)
	return append(out, body[end:]...)
}
