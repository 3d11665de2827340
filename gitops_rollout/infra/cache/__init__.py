"""Store disposable data on the local disk, such as parsed source files.

`content_cache` defines the `Cache` protocol and the in-memory `MemoryCache`; `sqlite` has the persistent
`SqliteCache`. `files` loads and saves typed JSON files, and `private_folder` keeps other users out of the
cache folder. All modules except `content_cache` do file I/O.
"""
