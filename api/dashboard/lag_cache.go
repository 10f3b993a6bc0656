package dashboard

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"waggle/client"
)

// Measuring lag reads every partition. A response that took slowList or longer is reused for lagKept.
const slowList, lagKept, maxCachedLists = 200 * time.Millisecond, 30 * time.Second, 32

type cachedList struct {
	body json.RawMessage
	at   time.Time
}

// lagCache is keyed by the route and the user's token and tenant header.
type lagCache struct {
	mu    sync.Mutex
	lists map[string]cachedList
}

func (c *lagCache) get(key string) (cachedList, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.lists, func(_ string, l cachedList) bool { return time.Since(l.at) > lagKept })
	list, found := c.lists[key]
	return list, found
}

func (c *lagCache) put(key string, list cachedList) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.lists) < maxCachedLists {
		c.lists[key] = list
	}
}

// forget removes the lists whose keys have the prefix.
func (c *lagCache) forget(prefix string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.lists, func(key string, _ cachedList) bool { return strings.HasPrefix(key, prefix) })
}

func (v *visit) lagKey(path string) string {
	return fmt.Sprintf("%q %q %s", v.token, v.r.Header.Values(client.TenantHeader), path)
}

// forgetCounts makes the user's next pages show the effect of an action.
func (v *visit) forgetCounts() {
	v.lag.forget(v.lagKey(""))
}

// getLag is get for a route that measures lag, or is as expensive.
func getLag[T any](v *visit, path string, query ...string) (result T, err error) {
	key := v.lagKey(path) + strings.Join(query, "=")
	if v.r.Header.Get("Cache-Control") == "no-cache" { // a forced reload
		v.lag.forget(key)
	}

	list, found := v.lag.get(key)
	if found {
		_, err = get[struct{}](v, "dlq", "limit", "1") // a cheap request with the same access rules
		v.lagNote = ", as of " + list.at.UTC().Format(time.TimeOnly)
	} else {
		list.at = time.Now()
		list.body, err = get[json.RawMessage](v, path, query...)
		if err == nil && time.Since(list.at) >= slowList {
			v.lag.put(key, list)
		}
	}
	if err == nil {
		err = json.Unmarshal(list.body, &result)
	}
	return result, err
}
