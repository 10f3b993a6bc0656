package connector

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
)

// maxSecrets bounds a list of secrets. A request's body is hashed once for each.
const maxSecrets = 8

// SourceAuth authenticates the sender of an HTTP source. A request must match one of the listed secrets.
type SourceAuth struct {
	Type       string  `yaml:"type" need:"*" enum:"bearer api-key hmac standard-webhooks github stripe slack shopify"`
	Token      Secrets `yaml:"token" need:"bearer"`
	Key        Secrets `yaml:"key" need:"api-key"`
	Secret     Secrets `yaml:"secret" need:"hmac standard-webhooks github stripe slack shopify"`
	HeaderName string  `yaml:"headerName" for:"api-key hmac"`
}

// UnauthenticatedSources returns the sorted names of the HTTP sources that lack auth, except those listed as public.
func (f *File) UnauthenticatedSources(public []string) []string {
	var names []string
	for name, source := range f.Sources {
		isPublic := slices.ContainsFunc(public, func(listed string) bool { return strings.TrimSpace(listed) == name })
		if source != nil && source.Type == "http" && source.Auth == nil && !isPublic {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// WebhookKey returns the key in a secret of Standard Webhooks. It is empty if the secret has another form.
func (s Secret) WebhookKey() []byte {
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(string(s), "whsec_"))
	if err != nil {
		return nil
	}
	return key
}

// checkSourceAuth also removes empty secrets.
func (d *decoder) checkSourceAuth(path string, auth *SourceAuth) {
	switch auth.Type {
	case "":
	case "bearer":
		auth.Token = d.requireSecrets(path+".token", auth.Token)
	case "api-key":
		auth.Key = d.requireSecrets(path+".key", auth.Key)
	case "standard-webhooks":
		d.checkWebhookSecrets(path+".secret", auth.Secret)
		auth.Secret = d.requireSecrets(path+".secret", auth.Secret)
	default:
		auth.Secret = d.requireSecrets(path+".secret", auth.Secret)
	}
}

// checkSigningSecrets also removes empty secrets. A destination that has no other does not sign.
func (d *decoder) checkSigningSecrets(path string, c *Destination) {
	d.checkWebhookSecrets(path, c.SigningSecret)
	c.SigningSecret = d.usableSecrets(path, c.SigningSecret)
	if d.isGiven(path) && len(c.SigningSecret) == 0 {
		d.warn(path, "is empty, so requests are not signed; set a secret or remove the key")
	}
}

func (d *decoder) requireSecrets(path string, secrets Secrets) Secrets {
	usable := d.usableSecrets(path, secrets)
	if len(secrets) > 0 && len(usable) == 0 {
		d.fail(path, "is required, and must not be empty")
	}
	return usable
}

// usableSecrets leaves out empty entries, so that a list can hold ${PREVIOUS:-} between rotations.
func (d *decoder) usableSecrets(path string, secrets Secrets) Secrets {
	if len(secrets) > maxSecrets {
		d.fail(path, "takes at most %d secrets; remove those that are no longer in use", maxSecrets)
	}

	var usable Secrets
	for _, secret := range secrets {
		if secret != "" {
			usable = append(usable, secret)
		}
	}
	return usable
}

func (d *decoder) checkWebhookSecrets(path string, secrets Secrets) {
	for i, secret := range secrets {
		entry := path
		if len(secrets) > 1 {
			entry = fmt.Sprintf("%s[%d]", path, i)
		}
		d.require(secret == "" || len(secret.WebhookKey()) > 0, entry, "must be whsec_ followed by base64")
	}
}

// checkStoredHeader refuses a header that would put a credential into messages.
func (d *decoder) checkStoredHeader(path, name string, auth *SourceAuth) {
	isShopifySignature := auth.Type == "shopify" && strings.HasSuffix(strings.ToLower(name), "shopify-hmac-sha256")
	if name != "" && (IsCredential(name) || strings.EqualFold(name, auth.HeaderName) || isShopifySignature) {
		d.fail(path, "the header %s holds credentials and cannot be stored", name)
	}
}
