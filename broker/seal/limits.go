package seal

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"

	"github.com/google/uuid"

	"waggle/internal/domain/argument"
)

const labelPartitionSalt = "waggle partition salt"

// LimitSecret is the stored form of the secret that hides the values of an app's limits.
type LimitSecret struct {
	// Key names the key that has encrypted Body. It is empty if none has.
	Key  string
	Body []byte
}

func (r *Keyring) limits(tenant uuid.UUID, app string) *Cipher {
	return &Cipher{keys: r, label: labelLimits, place: append(tenant[:], app...)}
}

// SealLimitSecret encrypts a secret with the current key. It returns a *KeyError if there is none.
func (r *Keyring) SealLimitSecret(tenant uuid.UUID, app string, secret []byte) (LimitSecret, error) {
	cipher := r.limits(tenant, app)
	head, err := cipher.Lock()
	if err != nil {
		return LimitSecret{}, err
	}
	return LimitSecret{Key: r.Current(), Body: cipher.Seal(head, secret, nil)}, nil
}

// OpenLimitSecret reverses SealLimitSecret. It also takes a secret that is not encrypted.
func (r *Keyring) OpenLimitSecret(tenant uuid.UUID, app string, stored LimitSecret) ([]byte, error) {
	if stored.Key == "" {
		return stored.Body, nil
	}
	return r.limits(tenant, app).openFirst(stored.Body)
}

// LimitKey returns the key that a stored secret stands for.
func (r *Keyring) LimitKey(tenant uuid.UUID, app string, stored LimitSecret) (*argument.Key, error) {
	secret, err := r.OpenLimitSecret(tenant, app, stored)
	if err != nil {
		return nil, err
	}
	return argument.NewKey(secret)
}

// PartitionSalt returns what the senders of an app add to a value before they derive a partition from it, so that its
// name confirms no guess. It is empty without a key, and changes with the current one.
func (r *Keyring) PartitionSalt(tenant uuid.UUID, app string) string {
	if r == nil {
		return ""
	}

	const saltBytes = 16
	mac := hmac.New(sha256.New, r.current.secret[:])
	mac.Write([]byte(labelPartitionSalt + tenant.String() + app))
	return hex.EncodeToString(mac.Sum(nil)[:saltBytes])
}
