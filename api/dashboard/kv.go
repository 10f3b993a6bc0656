package dashboard

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"waggle/api/frontend/exists"
	"waggle/client"
)

func (v *visit) keyValues() {
	const command = "waggle kv put settings limit 10"
	namespace, prefix := v.filter("namespace", "Namespace"), v.filter("prefix", "Key prefix")
	if namespace == "" {
		list, err := v.client.Admin().KVNamespaces(v.ctx)
		v.ok(err)
		s := v.section("Namespaces", "Name", "#Keys").orElse("No keys. To store one:", command)
		for _, n := range paged(v, s, list) {
			s.add(link(n.Namespace, href("kv", "namespace", n.Namespace)), number(n.Keys))
		}
		return
	}
	list, err := v.client.KVList(v.ctx, namespace, client.KVRange{Prefix: prefix, After: v.param("after"), Limit: pageSize})
	if !v.ok(err) || len(list.Rows) == 0 && !v.found(exists.Namespace(v.ctx, v.client, namespace)) {
		return
	}

	s := v.section("Keys", "Key", "Value", "Updated", "Expires").orElse("No keys found. To store one:", command)
	v.nextAfter(s, list.Truncated, list.NextAfter)
	for _, e := range list.Rows {
		s.add(link(e.Key, href("key", "namespace", namespace, "key", e.Key)), jsonPreview(e.Value),
			moment(&e.UpdatedAt), moment(&e.ExpiresAt))
	}
}

// key reads with GET, because the client's POST needs the read-write role.
func (v *visit) key() {
	namespace, key := v.param("namespace"), v.param("key")
	e, err := get[client.KVResult](v, "kv/"+url.PathEscape(namespace)+"/"+url.PathEscape(key))
	if err == nil && !e.Found {
		err = refuse(http.StatusNotFound, "The key does not exist or has expired.")
	}
	if !v.ok(err) {
		return
	}
	v.Title, v.Subtitle = key, "Key in "+namespace
	v.Buttons = []cell{v.button("delete-key", "namespace", namespace, "key", key, "version", fmt.Sprint(e.Version), "back", href("kv", "namespace", namespace))}
	v.section("Value").Code = indented(e.Value)
	v.section("Metadata", "Field", "Value").addFields(nil, []stat{
		{"Version", fmt.Sprint(e.Version)}, {"Updated", moment(&e.UpdatedAt).Text}, {"Expires", choose(e.ExpiresAt.IsZero(), "never", moment(&e.ExpiresAt).Text)},
	})
}

// deleteKey deletes only the version that the user has seen.
func (v *visit) deleteKey() error {
	version, _ := strconv.ParseInt(v.param("version"), 10, 64) // no key has version 0
	results, err := v.client.KV(v.ctx, client.KVDelete(v.param("namespace"), v.param("key")).IfVersion(version))
	if err == nil && !results[0].Applied {
		return refuse(http.StatusConflict, "The key has changed or been deleted since it was shown. Open it again.")
	}
	return err
}
