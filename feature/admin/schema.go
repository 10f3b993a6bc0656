package admin

import "waggle/pg/schema"

// SchemaStatus is where the database stands, and the builds of all live brokers. `waggle migrate status` shows the same.
type SchemaStatus = schema.Status
