package objectref

const (
	// StorageDatabase is the value of the queue option storage that keeps all bodies in PostgreSQL.
	StorageDatabase = "database"
	// StorageTiered is the value that moves old bodies to the object store.
	StorageTiered = "tiered"
	// StorageDirect is StorageTiered, and also uploads large batches before their commit.
	StorageDirect = "direct"
	// DefaultTierAfterSeconds is the default of the queue option tierAfterSeconds.
	DefaultTierAfterSeconds = 3600
	// TieredMarker is the member of a queue's stored options which says that its log may hold references.
	TieredMarker = "everTiered"
)

// UsesStore reports whether a value of the queue option storage puts bodies into the object store.
func UsesStore(storage any) bool { return storage == StorageTiered || storage == StorageDirect }
