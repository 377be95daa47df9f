using Microsoft.Playwright;

namespace Primacy.Tests.Web;

/// <summary>Sends a form twice, as a second tap does while the first response is on its way.</summary>
static class DoubleTap
{
    public static async Task SubmitAsync(ILocator button)
    {
        await button.EvaluateAsync(
            """
            ({ form }) => {
                const body = new URLSearchParams(new FormData(form));
                fetch(form.action, { method: "POST", body, redirect: "manual", keepalive: true });
            }
            """
        );
        await button.ClickAsync();
    }
}
