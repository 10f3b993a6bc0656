package kafka

import (
	"strings"

	"github.com/google/uuid"

	"waggle/api/auth"
	"waggle/broker"
)

const (
	mechanismPlain = "PLAIN"
	mechanismOAuth = "OAUTHBEARER"

	// operatorClaim is the tenant claim of a token that may use every tenant.
	operatorClaim = "*"
)

var saslMechanisms = []string{mechanismOAuth, mechanismPlain}

// credentials is the content of a client's SASL message.
type credentials struct {
	// user is empty for OAUTHBEARER.
	user  string
	token string
}

func parseCredentials(mechanism, message string) (credentials, *saslRefusal) {
	if mechanism == mechanismPlain {
		return parsePlain(message)
	}
	return parseOAuthBearer(message)
}

// parsePlain reads the authorization ID, the user and the password of RFC 4616.
func parsePlain(message string) (credentials, *saslRefusal) {
	parts := strings.SplitN(message, "\x00", 4)
	if len(parts) != 3 {
		return credentials{}, &saslRefusal{reason: saslBadMessage, text: "the PLAIN message is malformed"}
	}
	if parts[0] != "" && parts[0] != parts[1] {
		text := "the authorization ID must be empty or equal to the user"
		return credentials{}, &saslRefusal{reason: saslBadMessage, text: text}
	}
	return credentials{user: parts[1], token: parts[2]}, nil
}

// parseOAuthBearer reads the initial response of RFC 7628. The token alone decides the identity, so the authorization
// ID and extensions are ignored.
func parseOAuthBearer(message string) (credentials, *saslRefusal) {
	header, pairs, _ := strings.Cut(message, "\x01")
	if strings.HasPrefix(header, "n,") || strings.HasPrefix(header, "y,") {
		for pair := range strings.SplitSeq(pairs, "\x01") {
			if token, found := strings.CutPrefix(pair, "auth="); found {
				return credentials{token: token}, nil
			}
		}
	}
	return credentials{}, &saslRefusal{reason: saslBadMessage, text: "the OAUTHBEARER message is malformed"}
}

// tenant selects the tenant of a verified token. The PLAIN user takes the place of the header x-queen-tenant. An
// API key has a tenant even without tenantClaim.
func (c credentials) tenant(identity *auth.Identity, tenantClaim bool) (uuid.UUID, *saslRefusal) {
	refuse := func(text string) (uuid.UUID, *saslRefusal) {
		return uuid.Nil, &saslRefusal{reason: saslBadTenant, text: text}
	}
	named, namesTenant := parseTenant(c.user)
	claimed, claimsTenant := parseTenant(identity.Tenant)

	switch {
	case identity.IsKey() && identity.Tenant == operatorClaim && !namesTenant:
		return broker.DefaultTenant, nil
	case !tenantClaim && !identity.IsKey(), identity.Tenant == operatorClaim && c.user == "":
		return broker.DefaultTenant, nil
	case identity.Tenant == operatorClaim && namesTenant:
		return named, nil
	case identity.Tenant == operatorClaim:
		return refuse("with an operator token, the user must be a tenant UUID; the default tenant is " +
			broker.DefaultTenant.String())
	case !claimsTenant:
		return refuse("the token's tenant claim is missing or invalid; it must be a tenant UUID, or * for an operator")
	case namesTenant && named != claimed && c.user != identity.Subject:
		return refuse("the user names another tenant than the token; use that tenant's token")
	}
	return claimed, nil
}

// parseTenant accepts only the hyphenated form of a UUID, as the HTTP API does.
func parseTenant(text string) (uuid.UUID, bool) {
	tenant, err := uuid.Parse(text)
	return tenant, err == nil && len(text) == 36
}
