package receipt

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/receipt/store"
	"waggle/internal/domain/discoverywire"
	"waggle/pg"
)

const (
	// lifetime is how long a response is kept at least.
	lifetime = 10 * time.Minute

	// keyLabel and the two sizes fix the derivation, which brokers of different releases must share.
	keyLabel    = "waggle receipt v1"
	nameBytes   = 18
	secretBytes = 32
)

var (
	// ErrMalformed is the error of New for an ID that the protocol does not allow.
	ErrMalformed = fmt.Errorf("the header %s must be sent once, with %d to %d letters, digits, - or _",
		discoverywire.RequestIDHeader, discoverywire.MinRequestID, discoverywire.MaxRequestID)

	// ErrUsed rolls back a transaction, because one of its IDs has a row. It has no cause: the other requests of a
	// shared transaction are known not to be applied, and must be retried.
	ErrUsed = &broker.Rollback{
		Reason: broker.ReasonDatabase,
		Text: "this " + discoverywire.RequestIDHeader + " has been used, so this request was not applied; " +
			"ask POST " + discoverywire.OutcomePath + " for the outcome of that ID",
	}
)

// Receipt is the place of one request's response.
type Receipt struct {
	name   string
	cipher cipher.AEAD
}

// New returns the receipt of a caller's request. The subject is empty without authentication.
func New(tenant uuid.UUID, subject, id string) (*Receipt, error) {
	if !isWellFormed(id) {
		return nil, ErrMalformed
	}

	derived, err := hkdf.Key(sha256.New, []byte(id), tenant[:], keyLabel+subject, nameBytes+secretBytes)
	if err != nil {
		return nil, fmt.Errorf("derive receipt key: %w", err)
	}
	block, err := aes.NewCipher(derived[nameBytes:])
	if err != nil {
		return nil, fmt.Errorf("create receipt cipher: %w", err)
	}
	sealer, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		return nil, fmt.Errorf("create receipt cipher: %w", err)
	}
	return &Receipt{name: base64.RawURLEncoding.EncodeToString(derived[:nameBytes]), cipher: sealer}, nil
}

func isWellFormed(id string) bool {
	isForbidden := func(c rune) bool {
		return (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '-' && c != '_'
	}
	fits := len(id) >= discoverywire.MinRequestID && len(id) <= discoverywire.MaxRequestID
	return fits && !strings.ContainsFunc(id, isForbidden)
}

// Sealed is a receipt with its encrypted response.
type Sealed = store.Row

// Seal encrypts the body of the response.
func (r *Receipt) Seal(response []byte) Sealed {
	return Sealed{Name: r.name, Value: r.cipher.Seal(nil, nil, response, nil)}
}

func (r *Receipt) open(value []byte) ([]byte, error) {
	response, err := r.cipher.Open(nil, nil, value, nil)
	if err != nil {
		return nil, errors.New("the stored response is damaged")
	}
	return response, nil
}

// StoreAtCommit adds the receipts to the round trip of the commit, which fails with ErrUsed if an ID has a row.
func StoreAtCommit(tx *pg.BundleTx, receipts ...Sealed) {
	if len(receipts) > 0 {
		store.InsertAtCommit(tx, receipts, lifetime, ErrUsed)
	}
}

// Attach makes a transaction commit the receipt that seal returns for its results. seal runs in each attempt, after the
// riders.
func Attach(t *broker.Transaction, seal func([]broker.OperationResult) Sealed) {
	t.BeforeCommit = func(tx *pg.BundleTx, results []broker.OperationResult) { StoreAtCommit(tx, seal(results)) }
}
