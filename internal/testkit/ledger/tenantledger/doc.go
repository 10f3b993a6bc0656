// Package tenantledger runs two tenants against a cluster whose database goes back to a backup, and audits what their
// clients saw.
//
//	load := tenantledger.Start(t, brokers) // started with tenantledger.Settings()
//	load.AwaitProgress(t, 10)
//	load.Backup(takeBackup)
//	load.AwaitProgress(t, 40)
//	load.Restore(restoreBackup)
//	load.AwaitProgress(t, 40)
//	load.Finish(t)
//
// Both tenants keep creating queues, partitions and groups, and keep using the old ones through every broker, over
// HTTP, Kafka and SQS. The restore therefore takes back row IDs and offsets that brokers have cached.
//
// Each payload names its tenant, queue and partition, and may appear nowhere else. A push that began after the restore
// and was acknowledged must be stored and delivered to every group. No read that began after the restore may return a
// message that the restore removed.
package tenantledger
