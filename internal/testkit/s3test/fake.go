package s3test

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"
)

// listPage is small, so that most listings have several pages.
const listPage = 10

// Fake is a store in memory that holds Bucket. It checks the MD5 of uploads, but no signature.
type Fake struct {
	// URL is the endpoint.
	URL string

	mu       sync.Mutex // guards what follows
	objects  Objects
	modified map[string]time.Time
	header   http.Header
}

// NewFake starts a store that stops when the test ends.
func NewFake(t testing.TB) *Fake {
	f := &Fake{objects: Objects{}, modified: map[string]time.Time{}}
	server := httptest.NewServer(f)
	t.Cleanup(server.Close)

	f.URL = server.URL
	return f
}

// ServeHTTP implements PutObject, GetObject, ListObjectsV2 and DeleteObject.
func (f *Fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	f.header = r.Header
	f.mu.Unlock()

	name, inBucket := strings.CutPrefix(r.URL.Path, "/"+Bucket+"/")
	if !inBucket {
		Refuse(w, http.StatusNotFound, "NoSuchBucket")
		return
	}

	switch operationOf(r) {
	case Put:
		f.put(w, r, name)
	case Get:
		f.get(w, r, name)
	case List:
		f.list(w, r.URL.Query())
	case Delete:
		f.delete(w, name)
	default:
		Refuse(w, http.StatusMethodNotAllowed, "MethodNotAllowed")
	}
}

func (f *Fake) put(w http.ResponseWriter, r *http.Request, name string) {
	body, err := io.ReadAll(r.Body)
	sum := md5.Sum(body)

	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case err != nil || r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]):
		Refuse(w, http.StatusBadRequest, "BadDigest")
	case r.Header.Get("If-None-Match") == "*" && f.objects[name] != nil:
		Refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
	default:
		f.objects[name] = body
		f.modified[name] = time.Now()
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, sum))
	}
}

func (f *Fake) get(w http.ResponseWriter, r *http.Request, name string) {
	f.mu.Lock()
	body, exists := f.objects[name]
	modified := f.modified[name]
	f.mu.Unlock()

	if !exists {
		Refuse(w, http.StatusNotFound, "NoSuchKey")
		return
	}
	http.ServeContent(w, r, "", modified, bytes.NewReader(body))
}

func (f *Fake) list(w http.ResponseWriter, query url.Values) {
	type entry struct {
		Key          string
		Size         int
		LastModified time.Time
	}
	var page struct {
		XMLName               xml.Name `xml:"ListBucketResult"`
		IsTruncated           bool
		NextContinuationToken string `xml:",omitempty"`
		Contents              []entry
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range f.objects.Names() {
		if !strings.HasPrefix(name, query.Get("prefix")) || name < query.Get("continuation-token") {
			continue
		}
		if name <= query.Get("start-after") {
			continue
		}
		if len(page.Contents) == listPage {
			page.IsTruncated = true
			page.NextContinuationToken = name
			break
		}
		page.Contents = append(page.Contents, entry{name, len(f.objects[name]), f.modified[name].UTC()})
	}
	_ = xml.NewEncoder(w).Encode(page) // it fails only if the client has gone
}

func (f *Fake) delete(w http.ResponseWriter, name string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.objects, name)
	delete(f.modified, name)
	w.WriteHeader(http.StatusNoContent)
}

// Store adds an object without a request, and without copying or checking it.
func (f *Fake) Store(name string, body []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.objects[name] = body
	f.modified[name] = time.Now()
}

// Objects returns what the store holds now.
func (f *Fake) Objects() Objects {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.objects)
}

// LastHeader returns the header of the latest request.
func (f *Fake) LastHeader() http.Header {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.header
}

// Refuse writes an error as S3 does.
func Refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
}
