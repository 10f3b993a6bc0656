package dashboard

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"waggle/broker"
	"waggle/client"
)

const noRole = "none (grants only)"

var (
	createAPIKeyAction = action{
		label: "Create API key", note: "The secret is shown once.",
		fields: (*visit).newAPIKeyFields, run: (*visit).createAPIKey,
	}
	rotateAPIKeyAction = action{
		label: "Rotate", note: "This issues a new secret. The current one stays valid for the overlap.",
		fields: (*visit).rotationFields, run: (*visit).rotateAPIKey,
	}
	revokeAPIKeyAction = action{
		label: "Revoke", note: "Its clients and dashboard sessions lose access within two seconds.",
		done: "The API key was revoked.", destructive: true, run: (*visit).revokeAPIKey,
	}
)

func (v *visit) apiKeys() {
	keys, err := v.client.APIKeys(v.ctx)
	if refused, ok := errors.AsType[*client.Error](err); ok && isFeatureOff(refused) {
		v.section("API keys are off").orElse("Create the first key, and then start every broker with --api-keys:",
			"waggle api-key create admin --role admin --database-url postgres://HOST/DATABASE")
		return
	}
	if !v.ok(err) {
		return
	}

	search := v.filter("search", "Name or grant")
	keys = slices.DeleteFunc(keys, func(key client.APIKey) bool {
		return !matches(key.Name+" "+strings.Join(key.Grants, " "), search)
	})

	v.Buttons = []cell{v.button("create-api-key")}
	s := v.section("By tenant and name", "Name", "Tenant", "Role", "Grants", "Expires", "Last used", "Actions").
		orElse("No API keys found. To create one:", "waggle api-key create mailer --grant consume:emails@mailers")
	for _, key := range paged(v, s, keys) {
		target := []string{"name", key.Name, "tenant", strings.TrimPrefix(key.Tenant, "*")}
		buttons := []cell{v.button("rotate-api-key", target...), v.button("revoke-api-key", target...)}
		s.add(text(key.Name), apiKeyTenant(key), text(key.Role), text(strings.Join(key.Grants, ", ")),
			apiKeyExpiry(key), moment(&key.LastUsedAt), cell{Cells: buttons})
	}
}

func apiKeyTenant(key client.APIKey) cell {
	switch key.Tenant {
	case "*":
		return badge("all (operator)", "warn")
	case broker.DefaultTenant.String():
		return text("default")
	}
	return text(key.Tenant)
}

func apiKeyExpiry(key client.APIKey) cell {
	expiry := moment(&key.ExpiresAt)
	if key.ExpiresAt.IsZero() {
		expiry = text("never")
	} else if key.ExpiresAt.Before(time.Now()) {
		expiry = badge("expired", "bad")
	}

	if key.OverlapEndsAt.IsZero() {
		return expiry
	}
	return text(expiry.Text + " (old secret: " + moment(&key.OverlapEndsAt).Text + ")")
}

func (v *visit) newAPIKeyFields() []field {
	roles := []string{noRole, "read-only", "write-only", "read-write", "admin"}
	return []field{
		{Name: "name", Label: "Name", Help: "The subject of the key's requests"},
		{Name: "role", Label: "Role", Choices: roles, Help: "A role applies to all queues; grants only add to it"},
		{Name: "days", Label: "Expires in days (optional)", Type: "number"},
		{Name: "tenant", Label: "Tenant UUID (optional)", Help: "Without it, an operator's admin key has all tenants"},
		{Name: "grants", Label: "Grants, one per line, such as consume:emails@mailers", Type: "textarea"},
	}
}

func (v *visit) rotationFields() []field {
	return []field{
		{Name: "minutes", Label: "Overlap in minutes", Type: "number", Value: "60"},
		{Name: "days", Label: "Expires in days (optional)", Type: "number", Help: "Empty keeps the expiry"},
	}
}

// secondsOf reads a field that counts a unit of time. An empty field counts as zero.
func (v *visit) secondsOf(name string, unit time.Duration) (int64, error) {
	count, err := strconv.ParseUint(cmp.Or(v.param(name), "0"), 10, 31)
	if err != nil {
		return 0, refuse(http.StatusBadRequest, "Enter a whole number of "+name+".")
	}
	return int64(count) * int64(unit/time.Second), nil
}

func (v *visit) createAPIKey() error {
	lifetime, err := v.secondsOf("days", 24*time.Hour)
	if err != nil {
		return err
	}

	request := client.CreateAPIKeyRequest{Name: v.param("name"), ExpiresInSeconds: lifetime}
	if v.param("role") != noRole {
		request.Role = v.param("role")
	}
	for line := range strings.Lines(v.param("grants")) {
		if granted := strings.TrimSpace(line); granted != "" {
			request.Grants = append(request.Grants, granted)
		}
	}
	return v.issueSecret("api-keys", request)
}

func (v *visit) rotateAPIKey() error {
	if v.param("minutes") == "" {
		return refuse(http.StatusBadRequest, "Enter an overlap. 0 ends the current secret at once.")
	}
	overlap, err := v.secondsOf("minutes", time.Minute)
	if err != nil {
		return err
	}
	lifetime, err := v.secondsOf("days", 24*time.Hour)
	if err != nil {
		return err
	}

	request := client.RotateAPIKeyRequest{OverlapSeconds: overlap, ExpiresInSeconds: lifetime}
	return v.issueSecret("api-keys/"+url.PathEscape(v.param("name"))+"/rotate", request)
}

// issueSecret shows the secret in the response to the form. A redirect would have to carry it in an address or cookie.
func (v *visit) issueSecret(path string, request any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	key, err := call[client.APIKey](v, http.MethodPost, href(path, "tenant", v.param("tenant")), string(body))
	if err != nil {
		return err
	}

	v.final = true
	v.Title = key.Name
	v.Subtitle = "API key, tenant: " + apiKeyTenant(key).Text
	v.Buttons = []cell{link("Back to API keys", href("api-keys"))}
	v.section("Copy the secret now. It is not shown again.").Code = key.Secret
	return nil
}

func (v *visit) revokeAPIKey() error {
	path := href("api-keys/"+url.PathEscape(v.param("name")), "tenant", v.param("tenant"))
	return errorOf(call[struct{}](v, http.MethodDelete, path, ""))
}
