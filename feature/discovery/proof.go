package discovery

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	"github.com/google/uuid"
)

// keyLabel separates the key of proofs from the other uses of the installation's key. Brokers of different releases
// compute each other's proofs, so neither it nor the layout of a proof may change.
const keyLabel = "waggle discovery proof v1"

// prover computes what the brokers of one cluster respond to challenges.
type prover struct {
	key     []byte
	cluster uuid.UUID
}

func newProver(idKey []byte, cluster uuid.UUID) *prover {
	return &prover{key: sign(idKey, []byte(keyLabel)), cluster: cluster}
}

// prove separates the URL from the challenge with a zero byte, which no URL has.
func (p *prover) prove(url, challenge string) string {
	message := slices.Concat(p.cluster[:], []byte(url), []byte{0}, []byte(challenge))
	return hex.EncodeToString(sign(p.key, message))
}

func sign(key, message []byte) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write(message)
	return mac.Sum(nil)
}
