package pgtest

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// ensureRole makes the ordinary role. Its password is no secret: the server listens on the loopback interface, and what
// the role can reach is made for one test. Both that role and the superuser get a secret that is quick to prove.
func ensureRole(ctx context.Context, admin *pgx.Conn) error {
	var exists bool
	err := admin.QueryRow(ctx, "select exists (select from pg_roles where rolname = $1)", Role).Scan(&exists)
	if err != nil || exists {
		return err
	}

	roleSecret, err := quickSecret(Role)
	if err != nil {
		return err
	}
	superuserSecret, err := quickSecret(admin.Config().Password)
	if err != nil {
		return err
	}

	const create = "create role %s login password '%s'; alter role current_user password '%s'"
	_, err = admin.Exec(ctx, fmt.Sprintf(create, Role, roleSecret, superuserSecret))
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok && (failure.Code == "42710" || failure.Code == "23505") {
		return nil // another test was faster
	}
	return err
}

// quickSecret returns the SCRAM-SHA-256 secret of a password (RFC 5802), in the format of pg_authid, with a single
// iteration. A client repeats the iterations for each connection, and with the race detector PostgreSQL's 4,096 cost
// more than most tests do.
func quickSecret(password string) (string, error) {
	const iterations = 1
	salt := []byte(rand.Text())
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("derive the SCRAM key: %w", err)
	}

	storedKey := sha256.Sum256(sign(salted, "Client Key"))
	serverKey := sign(salted, "Server Key")
	encode := base64.StdEncoding.EncodeToString
	const format = "SCRAM-SHA-256$%d:%s$%s:%s"
	return fmt.Sprintf(format, iterations, encode(salt), encode(storedKey[:]), encode(serverKey)), nil
}

func sign(key []byte, text string) []byte {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(text))
	return mac.Sum(nil)
}
