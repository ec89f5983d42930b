nova_room(auth
  SOURCES bucket.c limiter.c rules.c table.c view.c
  ROOMS base)
