package taskregistry

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/feature"
	"waggle/feature/taskregistry/store"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// PartitionSalt returns what the senders of an app add to the values from which they derive partitions.
func (s *Service) PartitionSalt(tenant uuid.UUID, app string) string {
	return s.env.Keys.PartitionSalt(tenant, app)
}

// prepareLimits precedes the storing of a worker's limits. It takes all queues of the app. Until the database is
// finalized, it removes the defaults, and refuses anything else that the previous release would ignore.
func (s *Service) prepareLimits(ctx context.Context, r *Registration, queues []store.Queue) error {
	if !r.hasLimit() {
		return nil
	}

	err := s.env.DB.RequireStep(ctx, migration.SharedLimits)
	if err == nil {
		return s.shareLimits(ctx, r.Tenant, r.App, queues)
	}

	needsMigration := func(limits taskinfo.Limits) bool { return !limits.WithoutDefaults().IsPlain() }
	if !errors.Is(err, pg.ErrNotFinalized) || r.has(needsMigration) {
		return err
	}

	plain := map[string]taskinfo.Limits{}
	for name, limits := range r.Tasks {
		plain[name] = limits.WithoutDefaults()
	}
	r.Tasks = plain
	return nil
}

// shareLimits gives the app its row. It encrypts the secret once a queue is encrypted, and again after a rotation.
func (s *Service) shareLimits(ctx context.Context, tenant uuid.UUID, name string, queues []store.Queue) error {
	app, err := store.FindApp(ctx, s.env.DB, tenant, name)
	if err != nil {
		return err
	}
	if app != nil && (app.Key == s.env.Keys.Current() || !s.env.Keys.CanSeal()) {
		return nil
	}

	options, err := store.ReadOptions(ctx, s.env.DB, queues)
	if err != nil {
		return err
	}
	seals := slices.ContainsFunc(options, s.isEncrypted)
	if app == nil {
		return s.insertApp(ctx, tenant, name, queues, seals)
	}
	if !seals && app.Key == "" {
		return nil
	}

	secret, err := s.env.Keys.OpenLimitSecret(tenant, name, app.LimitSecret)
	if err == nil {
		app.LimitSecret, err = s.env.Keys.SealLimitSecret(tenant, name, secret)
	}
	if err != nil {
		return errNoKey(name, err)
	}
	return store.ResealApp(ctx, s.env.DB, *app)
}

func (s *Service) insertApp(
	ctx context.Context, tenant uuid.UUID, name string, queues []store.Queue, seals bool,
) error {
	secret := seal.LimitSecret{Body: argument.NewSecret()}
	if seals {
		var err error
		if secret, err = s.env.Keys.SealLimitSecret(tenant, name, secret.Body); err != nil {
			return errNoKey(name, err)
		}
	}
	return store.InsertApp(ctx, s.env.DB, tenant, name, queues, secret)
}

func (s *Service) isEncrypted(storedOptions []byte) bool {
	options, _ := broker.ParseOptions(storedOptions) // unreadable options count as defaults, as in a round
	return options.EncryptionEnabled || options.EverEncrypted && s.env.Keys.CanSeal()
}

func errNoKey(app string, cause error) error {
	return feature.Refuse(http.StatusServiceUnavailable, "encryption_key_missing",
		"the limits of app %s are encrypted: %v; check --encryption-keys-file of every broker", app, cause)
}
