package connector

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// TLS holds the certificates with which a connector verifies a server and identifies itself.
// Its methods accept a nil receiver, which stands for an absent block.
type TLS struct {
	// CAFile holds the authorities to trust, in place of the system's.
	CAFile Attachment `yaml:"caFile"`
	// CertFile holds the client certificate, followed by its intermediates.
	CertFile Attachment `yaml:"certFile"`
	// KeyFile holds the unencrypted private key of CertFile.
	KeyFile Attachment `yaml:"keyFile"`
	// ServerName is the name that the server's certificate must have. The default is the host that is dialed.
	ServerName string `yaml:"serverName"`

	// Load parses the files into these.
	authorities []*x509.Certificate
	identity    *tls.Certificate
}

// Config returns a new configuration for connections to the connector's server. It never returns nil.
func (t *TLS) Config() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if t == nil {
		return config
	}

	config.ServerName = t.ServerName
	if len(t.authorities) > 0 {
		config.RootCAs = t.addAuthorities(x509.NewCertPool())
	}
	if t.identity != nil {
		// With Certificates, Go withholds a certificate whose issuer the server does not list, and the server then
		// reports a missing certificate instead of an untrusted one.
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return t.identity, nil
		}
	}
	return config
}

// TokenEndpointConfig returns a new configuration for an OAuth token endpoint. That is another server, and often a
// public one, so ServerName does not apply, and CAFile adds to the system's authorities.
func (t *TLS) TokenEndpointConfig() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if t == nil {
		return config
	}

	if len(t.authorities) > 0 {
		system, err := x509.SystemCertPool()
		if err != nil {
			system = x509.NewCertPool()
		}
		config.RootCAs = t.addAuthorities(system)
	}
	if t.identity != nil {
		config.Certificates = []tls.Certificate{*t.identity}
	}
	return config
}

// HasClientCertificate reports whether certFile and keyFile are set.
func (t *TLS) HasClientCertificate() bool { return t != nil && t.identity != nil }

func (t *TLS) addAuthorities(pool *x509.CertPool) *x509.CertPool {
	for _, authority := range t.authorities {
		pool.AddCert(authority)
	}
	return pool
}

// checkTLS parses the files of a connector's tls block. It accepts an expired certificate, which must stop only its
// connector and not the start of the broker.
func (d *decoder) checkTLS(path string, t *TLS) {
	if t == nil {
		return
	}
	path += ".tls"

	d.require(!strings.ContainsAny(t.ServerName, "/ ") && strings.Count(t.ServerName, ":") != 1,
		path+".serverName", "must be a host name without a scheme or a port")
	t.authorities = d.certificatesOf(path+".caFile", t.CAFile)
	chain := d.certificatesOf(path+".certFile", t.CertFile)

	if (t.CertFile.Path == "") != (t.KeyFile.Path == "") {
		if !d.hasFailed(path+".certFile") && !d.hasFailed(path+".keyFile") {
			d.fail(path, "certFile and keyFile must be given together")
		}
		return
	}
	if len(chain) == 0 {
		return
	}

	identity, err := tls.X509KeyPair([]byte(t.CertFile.Content), []byte(t.KeyFile.Content))
	switch {
	case err == nil:
		t.identity = &identity
	case strings.Contains(string(t.KeyFile.Content), "ENCRYPTED"):
		d.fail(path+".keyFile", "is encrypted; decrypt it with openssl pkey")
	case strings.Contains(err.Error(), "does not match"):
		d.fail(path+".keyFile", "is not the key of the first certificate in certFile")
	default:
		d.fail(path+".keyFile", "must hold a private key in PEM format")
	}
}

// hasFailed reports whether a key has an error already, such as a file that cannot be read.
func (d *decoder) hasFailed(path string) bool {
	return slices.ContainsFunc(d.errs, func(e *FileError) bool { return strings.Contains(e.Error(), path+": ") })
}

func (d *decoder) certificatesOf(path string, file Attachment) []*x509.Certificate {
	if file.Path == "" {
		return nil
	}

	certificates, err := parseCertificates([]byte(file.Content))
	if err != nil {
		d.fail(path, "%v", err)
	}
	return certificates
}

// parseCertificates skips other blocks, so that one file can hold a certificate and its key. It also skips a
// certificate that Go rejects if there are others, as system bundles have some.
func parseCertificates(text []byte) ([]*x509.Certificate, error) {
	var certificates []*x509.Certificate
	problem := errors.New("must hold a certificate in PEM format")

	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}

		certificate, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			problem = fmt.Errorf("holds an invalid certificate: %w", err)
			continue
		}
		certificates = append(certificates, certificate)
	}

	if len(certificates) == 0 {
		return nil, problem
	}
	return certificates, nil
}

// checkSecuredURL refuses a tls block that the URL under key would leave unused. plaintext is the scheme without TLS.
func (d *decoder) checkSecuredURL(path string, t *TLS, key, address, plaintext string) {
	u, err := url.Parse(address)
	if t != nil && err == nil && u.Scheme == plaintext {
		d.fail(path+".tls", "has no effect on a plaintext connection; begin %s with %ss://", key, plaintext)
	}
}
