package connector

import (
	"crypto/x509"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"waggle/internal/lib/tokencache"
)

// closedConnection matches the ways in which clients report a connection that the server has closed.
var closedConnection = regexp.MustCompile(
	`\bEOF\b|connection reset|broken pipe|conn could not be established|closed network connection|` +
		`connection is not open|closed by remote|closed the connection`,
)

// Explain adds the remedy to the error of a failed TLS handshake, and returns any other error unchanged.
func (t *TLS) Explain(err error) error {
	if err == nil {
		return nil
	}

	remedy := serverCertificateRemedy(err)
	if remedy == "" {
		remedy = t.alertRemedy(err.Error())
	}
	if remedy == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, remedy)
}

func serverCertificateRemedy(err error) string {
	if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		return "set tls.caFile to the authority that issued the server's certificate"
	}
	if _, ok := errors.AsType[x509.HostnameError](err); ok {
		if _, ok := errors.AsType[*tokencache.Error](err); ok {
			return "use a name from the server's certificate in tokenUrl"
		}
		return "connect to a name in the server's certificate, or set tls.serverName to one"
	}
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		if invalid.Cert.IsCA {
			return "renew the certificate of the server's authority and update tls.caFile, or correct this host's clock"
		}
		return "renew the server's certificate, or correct this host's clock"
	}
	return ""
}

// alertRemedy reads the server's alert from an error's text. Its type is not exported, and some clients keep only
// the text.
func (t *TLS) alertRemedy(text string) string {
	_, alert, found := strings.Cut(text, "remote error: tls: ")
	switch {
	case !found && t != nil && closedConnection.MatchString(text):
		return t.clientCertificateHint()
	case !found:
		return ""
	case strings.Contains(alert, "certificate"):
		return t.clientCertificateRemedy()
	case strings.HasPrefix(alert, "handshake failure"): // TLS 1.2 has no alert for a missing certificate
		return t.clientCertificateHint()
	}
	return ""
}

func (t *TLS) clientCertificateRemedy() string {
	if !t.HasClientCertificate() {
		return "the server requires a client certificate; set tls.certFile and tls.keyFile"
	}
	if expiry := t.expiryRemedy(); expiry != "" {
		return expiry
	}
	return "the server refuses the client certificate; set tls.certFile to one from an authority that it trusts"
}

// clientCertificateHint is the remedy for a TLS server that has closed the connection without a reason. In TLS 1.3 a
// server refuses a client certificate after the client's handshake has ended, so a reset can overtake its alert.
func (t *TLS) clientCertificateHint() string {
	if !t.HasClientCertificate() {
		return "if the server requires a client certificate, set tls.certFile and tls.keyFile"
	}
	if expiry := t.expiryRemedy(); expiry != "" {
		return expiry
	}
	return "if this persists, check that the server trusts the authority of tls.certFile"
}

// expiryRemedy is empty while the client certificate is valid.
func (t *TLS) expiryRemedy() string {
	leaf, now := t.identity.Leaf, time.Now()
	switch {
	case leaf == nil:
		return ""
	case now.After(leaf.NotAfter):
		return "the client certificate expired at " + leaf.NotAfter.Format(time.RFC3339) + "; renew tls.certFile"
	case now.Before(leaf.NotBefore):
		return "the client certificate in tls.certFile is not valid before " + leaf.NotBefore.Format(time.RFC3339)
	}
	return ""
}
