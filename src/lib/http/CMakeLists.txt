nova_room(http
  SOURCES
    backups.c discovery.c
    custody.c front.c front_style.c head.c html.c http.c lines.c metrics.c pages.c reading.c recent.c replication.c samples.c stream.c
    takeover.c tee_key.c text.c
  ROOMS backup recovery service rpc net registry keys auth agree replica crypto base
  LIBRARIES Llhttp::Llhttp Jansson::Jansson)
