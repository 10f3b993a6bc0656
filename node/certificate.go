package node

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"waggle/internal/lib/textfile"
)

// certificate is what the listener shows. A renewal needs no restart: its files are looked at in every handshake, which costs
// a hundredth of it, and read anew when they are others.
type certificate struct {
	certFile, keyFile string
	logger            *zap.Logger

	mu    sync.Mutex // guards what follows
	files []os.FileInfo
	pair  *tls.Certificate // the last good one
	again time.Time        // when files that could not be read are read again although they look the same; else zero
}

// certificateRetry is short beside the life of a certificate, and long beside a handshake.
const certificateRetry = 5 * time.Second

// openCertificate fails with a *ConfigError.
func openCertificate(certFile, keyFile string, logger *zap.Logger) (*certificate, error) {
	pair, err := loadKeyPair(certFile, keyFile)
	if err != nil {
		refused := &ConfigError{Flag: "tls-cert", Value: certFile, Cause: err.Error()}
		if path, ok := errors.AsType[*os.PathError](err); ok && path.Path == keyFile {
			refused.Flag, refused.Value = "tls-key", keyFile
		}
		return nil, refused
	}
	return &certificate{certFile: certFile, keyFile: keyFile, logger: logger, pair: &pair}, nil
}

// checkCertificate refuses settings that no listener can use.
func (c *Config) checkCertificate(refuse func(flag string, value any, cause string)) {
	switch {
	case c.TLSCert == "" && c.TLSKey == "":
	case c.TLSCert == "":
		refuse("tls-cert", "", "--tls-key requires the matching certificate")
	case c.TLSKey == "":
		refuse("tls-key", "", "--tls-cert requires the matching private key")
	default:
		_, err := openCertificate(c.TLSCert, c.TLSKey, nil)
		if refused, ok := errors.AsType[*ConfigError](err); ok {
			refuse(refused.Flag, refused.Value, refused.Cause)
		}
	}
}

// current is the certificate of the files, or the last good one while they hold none. Two files cannot be replaced at one moment:
// what does not fit together is looked at again when one of them changes. What cannot be read is tried again besides: the right to
// read a file may be given after it was written, which changes nothing by which it is known.
func (c *certificate) current() *tls.Certificate {
	c.mu.Lock()
	defer c.mu.Unlock()
	files := make([]os.FileInfo, 2)
	for i, path := range []string{c.certFile, c.keyFile} {
		files[i], _ = os.Stat(path) // a file that is gone is a change, and reading it says why
	}
	same := slices.EqualFunc(files, c.files, sameFile)
	if same && (c.again.IsZero() || time.Now().Before(c.again)) {
		return c.pair
	}
	c.files = files
	pair, err := loadKeyPair(c.certFile, c.keyFile)
	if err != nil {
		c.again = time.Now().Add(certificateRetry)
		if !same { // once is enough
			c.logger.Warn("could not reload the certificate; the previous one stays in use",
				zap.String("code", "WG0046"), zap.Error(err))
		}
		return c.pair
	}
	c.pair, c.again = &pair, time.Time{}
	return c.pair
}

func sameFile(a, b os.FileInfo) bool {
	if a == nil || b == nil {
		return a == b
	}
	return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) && a.Size() == b.Size()
}

// forListener lets clients speak HTTP/1.1 only: a connection of HTTP/2 has room for 250 parked pops.
func (c *certificate) forListener() *tls.Config {
	return &tls.Config{
		NextProtos:     []string{"http/1.1"},
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.current(), nil },
	}
}

// forPeer is for a call to another broker, which is mostly known by an address that no certificate has. So that one is good, too, which
// has a name in common with this broker's own. It has to come from an authority that this machine trusts or that stands in the own
// file, unless both brokers have the same.
func (c *certificate) forPeer(host string) *tls.Config {
	own := c.current()
	names := append([]string{host}, own.Leaf.DNSNames...)
	roots, err := x509.SystemCertPool()
	if err != nil { // a machine without any
		roots = x509.NewCertPool()
	}
	for _, encoded := range own.Certificate {
		if trusted, err := x509.ParseCertificate(encoded); err == nil {
			roots.AddCert(trusted)
		}
	}
	return &tls.Config{
		InsecureSkipVerify: true, // which knows of one name only; what follows leaves nothing out
		VerifyConnection: func(state tls.ConnectionState) error {
			options := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
			for _, above := range state.PeerCertificates[1:] {
				options.Intermediates.AddCert(above)
			}
			var refusal error // that of the address, unless more than the name is wrong
			for _, options.DNSName = range names {
				_, err := state.PeerCertificates[0].Verify(options)
				if _, misnamed := errors.AsType[x509.HostnameError](err); !misnamed {
					return err
				}
				refusal = cmp.Or(refusal, err)
			}
			return refusal
		},
	}
}

// loadKeyPair is tls.LoadX509KeyPair for files that may have a byte order mark.
func loadKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, err := textfile.ReadFile(certFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	key, err := textfile.ReadFile(keyFile)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
