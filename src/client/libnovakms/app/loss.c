/* SPDX-License-Identifier: Apache-2.0 */
/* The message about a loss of data (loss.h). */
#include "libnovakms/app/loss.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"

bool app_loss_is_unconfirmed(const Novakms__V1__Loss *loss) {
    return strcmp(loss->cause, "unconfirmed") == 0;
}

const char *app_loss_text(const Novakms__V1__Loss *loss, char text[static APP_LOSS_TEXT_BYTES]) {
    char date[CLOCK_TEXT_BYTES] = "";
    char backup[CLOCK_TEXT_BYTES] = "";
    const char *what = "may have lost data";
    if (app_loss_is_unconfirmed(loss)) {
        return "a loss cannot be ruled out, because the responding nodes lack the data or a "
               "majority";
    }
    if (strcmp(loss->cause, "majority_lost") == 0) {
        what = "lost a majority of its nodes";
    } else if (loss->backup_unix_ms != 0) {
        what = "returned to the backup of ";
        (void)clock_text(loss->backup_unix_ms / 1000, backup);
    } else if (strcmp(loss->cause, "data_lost") == 0) {
        what = "lost its data without a complete restore";
    }
    if (loss->unix_ms != 0) {
        (void)clock_text(loss->unix_ms / 1000, date);
    }
    (void)snprintf(
        text, APP_LOSS_TEXT_BYTES,
        "the cluster %.48s%s%s%s. This loss may have undone writes, secrets and disables of keys",
        what, backup, date[0] == '\0' ? "" : " at ", date);
    return text;
}
