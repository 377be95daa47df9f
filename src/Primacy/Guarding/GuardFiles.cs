using Primacy.DataDirectory;

namespace Primacy.Guarding;

/// <summary>The files of a data directory that the guard beside its server uses.</summary>
internal sealed class GuardFiles(string directory)
{
    /// <summary>The request of <c>primacy guard --release</c>. Backups skip a file of that name.</summary>
    string ReleasePath => Path.Combine(directory, $"{DataFiles.Temporary}.guard-release");

    public string Directory => directory;

    /// <summary>The lines of postmaster.pid if the server accepts connections; otherwise null.</summary>
    public string[]? ReadyLockFile =>
        new LocalServer(directory, "", []).LockFile is var lines && LocalServer.IsReady(lines) ? lines : null;

    public bool IsReleased => File.Exists(ReleasePath);

    /// <summary>The value of synchronous_standby_names in postgresql.auto.conf, which need not be in effect.</summary>
    public string StandbyNames => StandbyConfiguration.ReadStandbyNames(directory);

    /// <summary>True if that value is a hold, or a fence that the guard may lift.</summary>
    public bool HasOwnRestraint => ReadRestraint() is Restraint.Hold or Restraint.OwnFence;

    /// <summary>Root may run this, and must not write through a link of the directory's owner.</summary>
    public void RequestRelease()
    {
        Arm();
        new FileStream(ReleasePath, FileMode.CreateNew).Dispose();
    }

    public void Arm() => File.Delete(ReleasePath);

    public Restraint ReadRestraint() => Restraints.Of(StandbyNames);
}
