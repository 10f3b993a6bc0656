package connector

import (
	"reflect"

	"waggle/internal/lib/textfile"
	"waggle/internal/lib/yamlfile"
)

// ObjectStore is the file of --object-store.
type ObjectStore struct {
	// Destination has only the keys that say where a bucket is and how to log in.
	Destination Destination
	// Warnings are the settings without effect.
	Warnings []error
}

// objectStoreKeys are documented in Archive.
type objectStoreKeys struct {
	Type            string `yaml:"type" enum:"s3"`
	Bucket          string `yaml:"bucket" need:"*"`
	Prefix          string `yaml:"prefix"`
	Endpoint        string `yaml:"endpoint"`
	Region          string `yaml:"region"`
	PathStyle       *bool  `yaml:"pathStyle"`
	AccessKeyID     Secret `yaml:"accessKeyId"`
	SecretAccessKey Secret `yaml:"secretAccessKey"`
	SessionToken    Secret `yaml:"sessionToken"`
	Role            *Role  `yaml:"role"`
	TLS             *TLS   `yaml:"tls"`
}

// LoadObjectStore reads the file of --object-store. Its values and errors are like those of Load.
func LoadObjectStore(path string, getenv func(string) string) (*ObjectStore, []error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, []error{err}
	}

	file, errs := parseObjectStore(text, getenv)
	if len(errs) > 0 {
		return nil, yamlfile.InFile(path, errs)
	}
	yamlfile.InFile(path, file.Warnings)
	return file, nil
}

func parseObjectStore(text []byte, getenv func(string) string) (*ObjectStore, []error) {
	documents, err := yamlfile.Documents(text)
	if err != nil {
		return nil, []error{err}
	}

	var keys objectStoreKeys
	d := newDecoder(getenv)
	switch len(documents) {
	case 0:
		d.fail("", "the file is empty; set bucket, endpoint or region, and the credentials")
	case 1:
		d.decode("", documents[0], reflect.ValueOf(&keys).Elem())
	default:
		d.failAt(documents[1].Line, "", "the file must hold one YAML document")
	}

	file := &ObjectStore{Destination: keys.destination()}
	if len(d.errs) == 0 {
		d.decoded = true
		d.checkTLS("", keys.TLS)
		d.checkArchive("", &file.Destination)
	}
	file.Warnings = yamlfile.FirstByLine(d.warnings, "warnings")
	return file, yamlfile.FirstByLine(d.errs, "errors")
}

func (k *objectStoreKeys) destination() Destination {
	return Destination{
		Type:       "s3",
		Connection: Connection{TLS: k.TLS},
		Archive: Archive{
			Bucket: k.Bucket, Prefix: k.Prefix, Endpoint: k.Endpoint, Region: k.Region, PathStyle: k.PathStyle,
			AccessKeyID: k.AccessKeyID, SecretAccessKey: k.SecretAccessKey, SessionToken: k.SessionToken, Role: k.Role,
		},
	}
}
