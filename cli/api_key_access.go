package cli

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"

	"github.com/google/uuid"

	"go.uber.org/zap"

	"waggle/client"
	"waggle/feature"
	"waggle/feature/apikey"
	"waggle/feature/audittrail"
	"waggle/pg"
	"waggle/pg/schema"
)

// keyAdmin manages API keys through a broker or directly in the database.
type keyAdmin interface {
	CreateAPIKey(context.Context, client.CreateAPIKeyRequest) (client.APIKey, error)
	APIKeys(context.Context) ([]client.APIKey, error)
	RotateAPIKey(context.Context, string, client.RotateAPIKeyRequest) (client.APIKey, error)
	RevokeAPIKey(context.Context, string) error
}

// keyAccess holds the flags that the api-key commands share.
type keyAccess struct {
	Connection
	Database
	Output
}

// use runs a command against the brokers or the database, and gives its error the same exit code either way.
func (a *keyAccess) use(ctx context.Context, s *Session, run func(context.Context, keyAdmin) error) error {
	scope, err := a.scope(s)
	if err != nil {
		return err
	}
	direct, err := a.usesDatabase(s)
	if err != nil {
		return err
	}
	if direct {
		return a.useDatabase(ctx, s, scope, run)
	}

	cl, err := a.connect()
	if err != nil {
		return err
	}
	defer cl.Close()

	err = run(ctx, cl)
	if refused, ok := errors.AsType[*client.Error](err); ok {
		return keyRefusal(refused.Status, err)
	}
	return err
}

// scope refuses an empty --tenant: an unset shell variable must not turn a tenant's admin key into an operator key.
func (a *keyAccess) scope(s *Session) (apikey.Scope, error) {
	if a.Tenant == "" && !isOnCommandLine(s, "--tenant") {
		return apikey.Scope{Tenant: defaultTenant, Cluster: true}, nil
	}

	tenant, err := uuid.Parse(a.Tenant)
	if err != nil {
		return apikey.Scope{}, usageError("--tenant must be a UUID; omit it for the default tenant and operator keys")
	}
	a.Tenant = tenant.String()
	return apikey.Scope{Tenant: tenant}, nil
}

// usesDatabase follows the command line. If only variables are set, a token selects the brokers.
func (a *keyAccess) usesDatabase(s *Session) (bool, error) {
	brokers := isOnCommandLine(s, "--url")
	database := isOnCommandLine(s, "--database-url") || isOnCommandLine(s, "--direct-url") ||
		isOnCommandLine(s, "--schema")
	switch {
	case brokers && database:
		return false, usageError("--url cannot be combined with --database-url, --direct-url or --schema")
	case brokers || database:
		return database, nil
	}

	return a.Token == "" && a.namesDatabase(), nil
}

func isOnCommandLine(s *Session, flag string) bool {
	return slices.ContainsFunc(s.Args, func(arg string) bool { return arg == flag || strings.HasPrefix(arg, flag+"=") })
}

func (a *keyAccess) useDatabase(ctx context.Context, s *Session, scope apikey.Scope,
	run func(context.Context, keyAdmin) error,
) error {
	address, err := a.direct()
	if err != nil {
		return err
	}
	build := schema.ThisBuild(s.Version)
	db, err := pg.Open(ctx, pg.Config{
		URL: address, ApplicationName: "waggle api-key", Schema: a.Schema.String(),
		Knows: pg.Knows{System: build.Knows, Record: build.RecordKnows},
	})
	if err != nil {
		return databaseError(err)
	}
	defer db.Close()
	if err := requireSchema(ctx, db, build); err != nil {
		return err
	}

	ctx = audittrail.Direct(ctx, address, zap.NewNop()) // the terminal is no log, and the table always has the entry
	err = run(ctx, apikey.NewAdmin(db, scope))
	if refused, ok := errors.AsType[*feature.Error](err); ok {
		return keyRefusal(refused.Status, err)
	}
	if errors.As(err, new(*ExitError)) {
		return err
	}
	return databaseError(err)
}

// requireSchema refuses a database that this build cannot use.
func requireSchema(ctx context.Context, db *pg.DB, build schema.Build) error {
	if err := db.CheckServer(ctx); err != nil {
		return databaseError(err)
	}

	state, err := schema.ReadState(ctx, db.General(), build)
	switch {
	case err != nil:
		return databaseError(err)
	case state.Current == 0:
		return Fail(ExitRefused, errors.New("the database has no waggle schema; run `waggle migrate up` first"))
	}
	return databaseError(schema.Check(build, state))
}

func keyRefusal(status int, err error) error {
	switch status {
	case http.StatusBadRequest:
		return Fail(ExitUsage, err)
	case http.StatusConflict:
		return Fail(ExitRefused, err)
	case http.StatusUnauthorized:
		return errors.Join(err, errors.New("give an admin credential with --token, or use --database-url"))
	}
	return err
}

// checkAPIKeysVariable keeps a broker from serving without the authentication that its operator meant to turn on.
func (c *ServeCmd) checkAPIKeysVariable(s *Session) error {
	name := variableName("api-keys")
	value := newEnvironment(s.Environ).values[name]
	if c.APIKeys || slices.Contains([]string{"", "0", "false"}, value) {
		return nil
	}
	return errors.New(name + " has no effect; pass --api-keys on the command line, " +
		"where an earlier release cannot ignore it after a rollback")
}
