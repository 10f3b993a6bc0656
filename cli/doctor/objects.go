package doctor

import (
	"context"
	"errors"
	"slices"

	"waggle/feature/tiering"
	"waggle/internal/domain/health"
	"waggle/internal/storage/objectref"
	"waggle/internal/storage/objectstore"
	"waggle/pg"
	"waggle/pg/cluster"
	"waggle/pg/schema"
)

// objectFacts are what is known of object storage.
type objectFacts struct {
	// failure is why the configured store cannot be used.
	failure error
	// untested is the location of a store that is in use and was not configured.
	untested string
	findings []*health.Finding
	rules    objectstore.RuleReport
}

// askObjectStore tries the store, and reads what the database knows of it.
func (f *Facts) askObjectStore(ctx context.Context, config *Config) {
	if config.ObjectStore != nil {
		f.objects.failure = objectstore.Check(ctx, config.ObjectStore)
	}
	if f.objects.failure == nil {
		f.objects.rules = objectstore.CheckRules(ctx, config.ObjectStore)
	}
	if !f.Database.mayUseObjects() {
		return
	}

	err := patiently(ctx, func(ctx context.Context) error { return f.objects.read(ctx, config) })
	if err != nil {
		f.Missed = append(f.Missed, "could not check object storage: "+err.Error())
	}
}

// mayUseObjects may be called on nil.
func (d *DatabaseFacts) mayUseObjects() bool {
	if d == nil || d.Schema == nil || d.Schema.Database.Current < schema.BuildNeeds {
		return false
	}
	hasStore := func(b cluster.Broker) bool { return b.ObjectStore != "" }
	return d.Schema.Database.RecordFloor >= int(objectref.Format) || slices.ContainsFunc(d.Registry, hasStore)
}

func (o *objectFacts) read(ctx context.Context, config *Config) error {
	db, err := pg.Open(ctx, pg.Config{
		URL: config.DirectURL, ApplicationName: "waggle doctor", Schema: config.Schema, Passive: true,
		Knows: pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows},
	})
	if err != nil {
		return err
	}
	defer db.Close()

	report, err := tiering.Status(ctx, db)
	if err != nil {
		return err
	}
	o.findings, err = tiering.Findings(ctx, db, report)
	if err != nil || o.failure != nil {
		return err
	}
	if config.ObjectStore == nil {
		o.untested = report.Location
		return nil
	}

	err = tiering.CheckLocation(ctx, db, config.ObjectStore)
	if err == nil {
		err = tiering.CheckContents(ctx, db, config.ObjectStore)
	}
	if errors.Is(err, tiering.ErrOtherLocation) || errors.Is(err, tiering.ErrWrongStore) {
		o.failure = err
		return nil
	}
	return err
}

func objects(f *Facts) (out []Finding) {
	if f.objects.failure != nil {
		out = append(out, found("object-store-failing", "%v", f.objects.failure))
	}
	if f.objects.untested != "" {
		out = append(out, found("object-store-untested", "the object store %s was not tested", f.objects.untested))
	}
	for _, text := range f.objects.rules.Unsafe {
		out = append(out, found("object-lifecycle-unsafe", "%s", text))
	}
	for _, text := range f.objects.rules.VersionsKept {
		out = append(out, found("object-versions-kept", "%s", text))
	}
	for _, text := range f.objects.rules.Unknown {
		out = append(out, found("object-lifecycle-unknown", "%s", text))
	}
	for _, finding := range f.objects.findings {
		out = append(out, shared(finding))
	}
	return out
}
