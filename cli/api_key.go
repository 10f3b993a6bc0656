package cli

import (
	"context"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"waggle/cli/internal/show"
	"waggle/client"
)

type apiKeyCmd struct {
	Create apiKeyCreateCmd `cmd:"" help:"Create a key and print its secret, once."`
	List   apiKeyListCmd   `cmd:"" help:"List the keys with their grants, expiry and last use."`
	Rotate apiKeyRotateCmd `cmd:"" help:"Print a new secret for a key, and retire the current one."`
	Revoke apiKeyRevokeCmd `cmd:"" help:"Delete a key. Brokers refuse it within two seconds."`
}

type apiKeyCreateCmd struct {
	Access   keyAccess     `embed:""`
	Name     string        `arg:"" help:"Key name, which becomes the subject of its requests."`
	Grant    []string      `env:"-" sep:"none" help:"Grant such as produce:QUEUE or consume:QUEUE@GROUP. Repeatable."`
	Role     string        `env:"-" help:"Role for all queues: read-only, write-only, read-write or admin."`
	Operator bool          `env:"-" help:"Let the key use every tenant. Implied by --role admin without --tenant."`
	Expires  time.Duration `env:"-" help:"Lifetime such as 90d. By default the key does not expire."`
}

// Run implements the command.
func (c *apiKeyCreateCmd) Run(ctx context.Context, s *Session) error {
	if c.Expires < 0 {
		return usageError("--expires must not be negative")
	}

	return c.Access.use(ctx, s, func(ctx context.Context, keys keyAdmin) error {
		key, err := keys.CreateAPIKey(ctx, client.CreateAPIKeyRequest{
			Name: c.Name, Role: c.Role, Grants: c.Grant, Operator: c.Operator, ExpiresInSeconds: ceilSeconds(c.Expires),
		})
		if err != nil {
			return err
		}

		printf(s.Stderr, "created %s (tenant: %s); the secret is not shown again\n", key.Name, keyTenant(key))
		if key.Role != "" && len(key.Grants) > 0 {
			printf(s.Stderr, "note: the role %s applies to all queues; grants only add to it\n", key.Role)
		}
		return c.Access.printSecret(s, key)
	})
}

type apiKeyListCmd struct {
	Access keyAccess `embed:""`
}

// Run implements the command.
func (c *apiKeyListCmd) Run(ctx context.Context, s *Session) error {
	return c.Access.use(ctx, s, func(ctx context.Context, keys keyAdmin) error {
		list, err := keys.APIKeys(ctx)
		if err != nil {
			return err
		}
		return c.Access.print(s.Stdout, list, func(w io.Writer) { writeAPIKeys(w, list) })
	})
}

func writeAPIKeys(w io.Writer, keys []client.APIKey) {
	rows := [][]string{{"NAME", "TENANT", "ROLE", "EXPIRES", "LAST USED", "OLD SECRET UNTIL", "GRANTS"}}
	for _, key := range keys {
		expires := show.Time(key.ExpiresAt)
		if !key.ExpiresAt.IsZero() && key.ExpiresAt.Before(time.Now()) {
			expires = "expired"
		}
		rows = append(rows, []string{
			key.Name, keyTenant(key), show.OrDash(key.Role), expires, show.Time(key.LastUsedAt),
			show.Time(key.OverlapEndsAt), show.OrDash(strings.Join(key.Grants, " ")),
		})
	}
	table(w, rows)
}

func keyTenant(key client.APIKey) string {
	switch key.Tenant {
	case "*":
		return "all"
	case defaultTenant.String():
		return "default"
	}
	return key.Tenant
}

type apiKeyRotateCmd struct {
	Access  keyAccess     `embed:""`
	Name    string        `arg:"" help:"Key name."`
	Overlap time.Duration `env:"-" default:"1h" help:"How long the current secret stays valid; 0 ends it at once."`
	Expires time.Duration `env:"-" help:"New lifetime such as 90d. By default the key keeps its expiry."`
}

// Run implements the command.
func (c *apiKeyRotateCmd) Run(ctx context.Context, s *Session) error {
	if c.Overlap < 0 || c.Expires < 0 {
		return usageError("--overlap and --expires must not be negative")
	}

	return c.Access.use(ctx, s, func(ctx context.Context, keys keyAdmin) error {
		key, err := keys.RotateAPIKey(ctx, c.Name, client.RotateAPIKeyRequest{
			OverlapSeconds: ceilSeconds(c.Overlap), ExpiresInSeconds: ceilSeconds(c.Expires),
		})
		if err != nil {
			return err
		}

		if key.OverlapEndsAt.IsZero() {
			printf(s.Stderr, "rotated %s; the old secret is no longer valid\n", key.Name)
		} else {
			printf(s.Stderr, "rotated %s; the old secret is valid until %s\n", key.Name, show.Time(key.OverlapEndsAt))
		}
		if c.Expires == 0 && !key.ExpiresAt.IsZero() {
			printf(s.Stderr, "note: the key still expires at %s; --expires renews it\n", show.Time(key.ExpiresAt))
		}
		return c.Access.printSecret(s, key)
	})
}

type apiKeyRevokeCmd struct {
	Access keyAccess `embed:""`
	Name   string    `arg:"" help:"Key name."`
}

// Run implements the command.
func (c *apiKeyRevokeCmd) Run(ctx context.Context, s *Session) error {
	return c.Access.use(ctx, s, func(ctx context.Context, keys keyAdmin) error {
		if err := keys.RevokeAPIKey(ctx, c.Name); err != nil {
			return err
		}
		text := func(w io.Writer) { printf(w, "revoked %s\n", c.Name) }
		return c.Access.print(s.Stdout, map[string]bool{"revoked": true}, text)
	})
}

func (a *keyAccess) printSecret(s *Session, key client.APIKey) error {
	err := a.print(s.Stdout, key, func(w io.Writer) { printf(w, "%s\n", key.Secret) })
	if err != nil {
		return Fail(ExitFailed, fmt.Errorf("%w; the secret is lost, so rotate the key to get another", err))
	}
	return nil
}

// ceilSeconds rounds up, because zero would mean no expiry.
func ceilSeconds(d time.Duration) int64 { return int64(math.Ceil(d.Seconds())) }
