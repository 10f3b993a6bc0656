package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/feature/apikey"
	"waggle/internal/lib/kubesecret"
)

// keyNameAnnotation marks a Secret whose token was created here, and names its API key.
const keyNameAnnotation = "waggle/api-key"

// kubernetesCmd holds the hooks of the Helm chart. They create its secrets inside the cluster, because a template that
// is rendered without one, as Argo CD does it, would give other random values at every sync.
type kubernetesCmd struct {
	APIKey   kubernetesAPIKeyCmd   `cmd:"" name:"api-key" help:"Create an operator's API key, and keep it in a Secret."`
	Password kubernetesPasswordCmd `cmd:"" help:"Create a Secret with a database password, unless it exists."`
}

// podSecret names a Secret in the namespace of the pod that runs the command.
type podSecret struct {
	Secret         string `arg:"" help:"Name of the Secret."`
	ServiceAccount string `env:"-" default:"/var/run/secrets/kubernetes.io/serviceaccount" help:"Token directory."`
}

// read returns a client, and the Secret if it exists.
func (p *podSecret) read(ctx context.Context, s *Session) (*kubesecret.Client, *kubesecret.Secret, error) {
	variables := newEnvironment(s.Environ).values
	host, port := variables["KUBERNETES_SERVICE_HOST"], variables["KUBERNETES_SERVICE_PORT"]
	if host == "" || port == "" {
		return nil, nil, usageError("KUBERNETES_SERVICE_HOST or _PORT is not set; run this command in a pod")
	}

	secrets, err := kubesecret.New(net.JoinHostPort(host, port), p.ServiceAccount)
	if err != nil {
		return nil, nil, Fail(ExitUsage, err)
	}
	existing, err := secrets.Get(ctx, p.Secret)
	return secrets, existing, err
}

type kubernetesPasswordCmd struct {
	Target podSecret `embed:""`
	URL    string    `name:"url" env:"-" required:"" help:"Connection URL with a user, to which the password is added."`
	URLKey string    `name:"url-key" env:"-" default:"uri" help:"Key of the URL in the Secret."`
}

// Run implements the command.
func (c *kubernetesPasswordCmd) Run(ctx context.Context, s *Session) error {
	address, err := url.Parse(c.URL)
	if err != nil || address.User == nil {
		return usageError("--url must have a user, as in postgres://waggle@postgres/waggle")
	}
	secrets, existing, err := c.Target.read(ctx, s)
	if err != nil {
		return err
	}
	if existing != nil {
		printf(s.Stderr, "kept the Secret %s\n", c.Target.Secret)
		return nil
	}

	password := rand.Text()
	address.User = url.UserPassword(address.User.Username(), password)
	err = secrets.Apply(ctx, kubesecret.Secret{
		Metadata: kubesecret.Metadata{Name: c.Target.Secret},
		Data:     map[string][]byte{"password": []byte(password), c.URLKey: []byte(address.String())},
	})
	if err != nil {
		return err
	}
	printf(s.Stderr, "created the Secret %s\n", c.Target.Secret)
	return nil
}

// kubernetesAPIKeyCmd never changes a key or a Secret that works. If the database lacks the Secret's key, it issues
// another one, so a revoked secret does not become valid again.
type kubernetesAPIKeyCmd struct {
	Database
	Target podSecret     `embed:""`
	Role   string        `env:"-" required:"" help:"Role of the key."`
	Wait   time.Duration `env:"-" default:"4m" help:"How long to wait for the database and its schema."`
}

// Run implements the command.
func (c *kubernetesAPIKeyCmd) Run(ctx context.Context, s *Session) error {
	secrets, existing, err := c.Target.read(ctx, s)
	if err != nil {
		return err
	}

	var keyName string
	if existing != nil {
		keyName = existing.Metadata.Annotations[keyNameAnnotation]
	}
	if existing != nil && keyName == "" {
		printf(s.Stderr, "kept the Secret %s, which has a credential of your own\n", c.Target.Secret)
		return nil
	}

	return c.useKeys(ctx, s, func(ctx context.Context, keys keyAdmin) error {
		list, err := keys.APIKeys(ctx)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(list, func(key client.APIKey) bool { return key.Name == keyName }) {
			printf(s.Stderr, "kept the API key %s in the Secret %s\n", keyName, c.Target.Secret)
			return nil
		}
		return c.issue(ctx, s, keys, secrets)
	})
}

// useKeys calls run once, when the database responds and the first broker has created the schema.
func (c *kubernetesAPIKeyCmd) useKeys(ctx context.Context, s *Session, run func(context.Context, keyAdmin) error,
) error {
	access := keyAccess{Database: c.Database}
	scope := apikey.Scope{Tenant: defaultTenant, Cluster: true}
	deadline := time.Now().Add(c.Wait)

	for {
		hasRun := false
		err := access.useDatabase(ctx, s, scope, func(ctx context.Context, keys keyAdmin) error {
			hasRun = true
			return run(ctx, keys)
		})
		if hasRun || time.Now().After(deadline) {
			return err
		}
		printf(s.Stderr, "waiting for the database: %v\n", err)

		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

// issue gives the key a new name, because another cluster or an earlier release may use the same database.
func (c *kubernetesAPIKeyCmd) issue(ctx context.Context, s *Session, keys keyAdmin, secrets *kubesecret.Client) error {
	name := c.Target.Secret + "-" + strings.ToLower(rand.Text()[:6])
	key, err := keys.CreateAPIKey(ctx, client.CreateAPIKeyRequest{Name: name, Role: c.Role, Operator: true})
	if err != nil {
		return err
	}

	err = secrets.Apply(ctx, kubesecret.Secret{
		Metadata: kubesecret.Metadata{Name: c.Target.Secret, Annotations: map[string]string{keyNameAnnotation: name}},
		Data:     map[string][]byte{"token": []byte(key.Secret)},
	})
	if err != nil {
		return Fail(ExitFailed, errors.Join(err, keys.RevokeAPIKey(ctx, name)))
	}
	printf(s.Stderr, "created the API key %s in the Secret %s\n", name, c.Target.Secret)
	return nil
}
