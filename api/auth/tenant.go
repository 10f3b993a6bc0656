package auth

import "github.com/google/uuid"

// Reach says which tenants a credential may use.
type Reach uint8

const (
	// NoTenant is the reach of a JWT whose tenant claim is missing or invalid. It must be refused.
	NoTenant Reach = iota
	// OneTenant confines a credential to its tenant.
	OneTenant
	// AnyTenant is the reach of an operator, whose requests may name a tenant.
	AnyTenant
	// Unbound is the reach of a JWT on a broker without a tenant claim. Only a trusted proxy may name its tenant.
	Unbound
)

// operatorTenant is explicit so that a token issued without the claim gains nothing.
const operatorTenant = "*"

// defaultTenant equals broker.DefaultTenant.
var defaultTenant = uuid.UUID{15: 1}

// TenantOf returns the tenant of a request that names none, and whether the request may name another. An API key has a
// tenant whatever the settings say.
func (v *Verifier) TenantOf(id *Identity) (uuid.UUID, Reach) {
	if !id.IsKey() && v.settings.TenantClaim == "" {
		return defaultTenant, Unbound
	}
	if id.Tenant == operatorTenant {
		return defaultTenant, AnyTenant
	}

	tenant, err := uuid.Parse(id.Tenant)
	if err != nil || len(id.Tenant) != 36 { // Parse also takes forms without hyphens or with braces
		return uuid.Nil, NoTenant
	}
	return tenant, OneTenant
}
