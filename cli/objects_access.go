package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"

	"waggle/cli/bench"
	"waggle/feature/audittrail"
	"waggle/feature/tiering"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
	"waggle/pg/schema"
)

// devClusterFile is where `waggle dev` describes its cluster by default.
const devClusterFile = ".waggle/cluster.json"

// objectAccess holds the flags that the objects commands share.
type objectAccess struct {
	Database
	Output
	ObjectStore string `placeholder:"FILE" help:"The brokers' --object-store, for verify, adopt and accept-store."`
	Cluster     string `env:"-" help:"A dev cluster's cluster.json. Without a database URL: .waggle/cluster.json."`
}

// locate returns the database's URL and schema. A dev cluster also supplies a.ObjectStore.
func (a *objectAccess) locate(s *Session) (address, schemaName string, err error) {
	if a.Cluster != "" && (isOnCommandLine(s, "--database-url") || isOnCommandLine(s, "--direct-url")) {
		return "", "", usageError("--cluster cannot be combined with --database-url or --direct-url")
	}
	if a.Cluster == "" && a.namesDatabase() {
		address, err = a.direct()
		return address, a.Schema.String(), err
	}

	cluster, err := bench.LoadCluster(cmp.Or(a.Cluster, devClusterFile))
	if a.Cluster == "" && errors.Is(err, os.ErrNotExist) {
		return "", "", usageError("pass --database-url, or run this command in the directory of `waggle dev`")
	}
	if err != nil {
		return "", "", Fail(ExitUsage, err)
	}
	if a.Cluster == "" {
		printf(s.Stderr, "waggle: using the dev cluster of %s\n", devClusterFile)
	}
	a.ObjectStore = cmp.Or(a.ObjectStore, cluster.ObjectStore)
	return cluster.Postgres, cluster.Schema, nil
}

// use runs a command on the database, and gives its error an exit code.
func (a *objectAccess) use(ctx context.Context, s *Session, run func(context.Context, *pg.DB) error) error {
	address, schemaName, err := a.locate(s)
	if err != nil {
		return err
	}
	build := schema.ThisBuild(s.Version)
	db, err := pg.Open(ctx, pg.Config{
		URL: address, ApplicationName: "waggle objects", Schema: schemaName,
		Knows: pg.Knows{System: build.Knows, Record: build.RecordKnows},
	})
	if err != nil {
		return databaseError(err)
	}
	defer db.Close()
	if err := requireSchema(ctx, db, build); err != nil {
		return err
	}

	err = run(audittrail.Direct(ctx, address, zap.NewNop()), db)
	switch {
	case errors.Is(err, tiering.ErrOtherLocation), errors.Is(err, tiering.ErrWrongStore):
		return Fail(ExitUsage, err)
	case errors.Is(err, tiering.ErrOriginalRuns):
		return Fail(ExitRefused, err)
	}
	return err
}

// store opens the object store. Call it within use.
func (a *objectAccess) store() (objectstore.Store, error) {
	if a.ObjectStore == "" {
		return nil, usageError("pass --object-store with the file or directory that the brokers use")
	}
	store, err := openObjectStore(a.ObjectStore)
	if err != nil {
		return nil, Fail(ExitUsage, err)
	}
	return store, nil
}

// loggedProgressEvery is how often a long run reports when it has no terminal.
const loggedProgressEvery = 10 * time.Second

// objectProgress returns a callback that draws a bar on a terminal and prints lines elsewhere, and one that ends it.
func objectProgress(w io.Writer, label string) (report func(done, total int64), finish func()) {
	if writesToTerminal(w) {
		bar := newProgress(w, -1)
		return func(done, total int64) { bar.show(label, min(done, total), total) }, bar.finish
	}

	var mu sync.Mutex // guards last
	last := time.Now()
	report = func(done, total int64) {
		mu.Lock()
		defer mu.Unlock()
		if time.Since(last) >= loggedProgressEvery {
			last = time.Now()
			printf(w, "waggle: %s %d/%d\n", label, done, total)
		}
	}
	return report, func() {}
}
