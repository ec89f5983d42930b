nova_module(pages
  SOURCES backups.c custody.c discovery.c front.c front_style.c html.c metrics.c pages.c published.c
    recent.c replication.c samples.c tee_key.c
  MODULES backup recovery service http rpc net registry keys auth consensus replica formats crypto base
  LIBRARIES Jansson::Jansson)
