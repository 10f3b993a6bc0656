from ._client import Ackable, AsyncClient, Client, Failure, Job, QueueOptions

__all__ = ["Ackable", "AsyncClient", "Client", "Failure", "Job", "QueueOptions"]
